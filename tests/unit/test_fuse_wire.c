/* protocol: what is read from a request's bytes, and what is changed in them. */
#include "mount/fuse/fuse_wire.h"

#include <fcntl.h>
#include <linux/fuse.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

/* A request of a header and a body, in an allocation of its own size. */
static struct protocol_extra take(struct protocol *protocol, uint32_t opcode, const void *body,
                                  size_t size, uint32_t *ret_opcode)
{
    struct fuse_in_header header = {.opcode = opcode, .unique = 7};
    uint8_t *bytes = base_alloc(sizeof header + size);
    memcpy(bytes, &header, sizeof header);
    memcpy(bytes + sizeof header, body, size);
    struct protocol_extra extra = protocol_request(protocol, bytes, sizeof header + size);
    memcpy(&header, bytes, sizeof header);
    *ret_opcode = header.opcode;
    free(bytes);
    return extra;
}

static void set_id_goes(void **state)
{
    (void)state;
    struct protocol protocol = {0};
    uint32_t opcode;
    struct fuse_write_in write = {.write_flags = FUSE_WRITE_KILL_SUIDGID};
    struct fuse_setattr_in setattr = {.valid = FATTR_KILL_SUIDGID | FATTR_SIZE};
    struct fuse_open_in open = {.open_flags = FUSE_OPEN_KILL_SUIDGID};
    struct fuse_create_in create = {.open_flags = FUSE_OPEN_KILL_SUIDGID};
    assert_true(take(&protocol, FUSE_WRITE, &write, sizeof write, &opcode).kills_set_id);
    assert_true(take(&protocol, FUSE_SETATTR, &setattr, sizeof setattr, &opcode).kills_set_id);
    assert_true(take(&protocol, FUSE_OPEN, &open, sizeof open, &opcode).kills_set_id);
    assert_true(take(&protocol, FUSE_CREATE, &create, sizeof create, &opcode).kills_set_id);
    write.write_flags = FUSE_WRITE_LOCKOWNER;
    setattr.valid = FATTR_MODE;
    assert_false(take(&protocol, FUSE_WRITE, &write, sizeof write, &opcode).kills_set_id);
    assert_false(take(&protocol, FUSE_SETATTR, &setattr, sizeof setattr, &opcode).kills_set_id);
    assert_false(take(&protocol, FUSE_WRITE, &write, 0, &opcode).kills_set_id);
}

static void tmpfile_is_a_create(void **state)
{
    (void)state;
    struct protocol protocol = {0};
    uint32_t opcode;
    struct fuse_create_in create = {0};
    assert_true(take(&protocol, FUSE_TMPFILE, &create, sizeof create, &opcode).tmpfile);
    assert_int_equal(opcode, FUSE_CREATE);
    assert_false(take(&protocol, FUSE_CREATE, &create, sizeof create, &opcode).tmpfile);
}

/* libfuse reads the name 8 bytes behind the header, wherever the kernel put it. */
static void setxattr_is_shortened(void **state)
{
    (void)state;
    struct protocol protocol = {0};
    uint32_t opcode;
    struct fuse_init_in init = {.flags = FUSE_SETXATTR_EXT};
    take(&protocol, FUSE_INIT, &init, sizeof init, &opcode);
    assert_true(protocol.long_setxattr);
    struct setting {
        struct fuse_in_header header;
        struct fuse_setxattr_in in;
        [[gnu::nonstring]] char name_and_value[10];
    } request = {.header = {.opcode = FUSE_SETXATTR},
                 .in = {.size = 3, .flags = 1, .setxattr_flags = FUSE_SETXATTR_ACL_KILL_SGID},
                 .name_and_value = "user.a\0val"};
    size_t size = offsetof(struct setting, name_and_value) + sizeof request.name_and_value;
    assert_true(protocol_request(&protocol, &request, size).kills_set_gid);
    const char *name = (const char *)&request.in + FUSE_COMPAT_SETXATTR_IN_SIZE;
    assert_memory_equal(name, "user.a\0val", 10);
    assert_int_equal(request.in.size, 3);
}

static void init_asks(void **state)
{
    (void)state;
    struct fuse_init_out out = {.flags = FUSE_ASYNC_READ};
    protocol_init_answer(&(struct protocol){0}, &out, sizeof out);
    assert_int_equal(out.flags, FUSE_ASYNC_READ | FUSE_PARALLEL_DIROPS | FUSE_HANDLE_KILLPRIV_V2 |
                                    FUSE_INIT_EXT);
    assert_int_not_equal(out.flags2, 0);
    protocol_init_answer(&(struct protocol){.long_setxattr = true}, &out, sizeof out);
    assert_true((out.flags & FUSE_SETXATTR_EXT) != 0);
    uint8_t old[FUSE_COMPAT_22_INIT_OUT_SIZE] = {0}, same[sizeof old] = {0};
    protocol_init_answer(&(struct protocol){0}, old, sizeof old);
    assert_memory_equal(old, same, sizeof old);
}

static void refusals(void **state)
{
    (void)state;
    uint8_t answer[PROTOCOL_REFUSAL_SIZE];
    struct fuse_in_header header = {.opcode = FUSE_READ, .unique = 99};
    struct fuse_out_header out;
    assert_int_equal(protocol_refuse(&header, sizeof header, EIO, answer), sizeof answer);
    memcpy(&out, answer, sizeof out);
    assert_int_equal(out.len, sizeof out);
    assert_int_equal(out.error, -EIO);
    assert_int_equal(out.unique, 99);
    header.opcode = FUSE_FORGET;
    assert_int_equal(protocol_refuse(&header, sizeof header, EIO, answer), 0);
    assert_int_equal(protocol_refuse(&header, sizeof header - 1, EIO, answer), 0);
}

static void an_unlisted_operation_is_a_checked_change(void **state)
{
    (void)state;
    /* The protocol leaves 0, 7 and 19 unused. */
    static const uint32_t opcodes[] = {0, 7, 19, FUSE_SETUPMAPPING, 1000, CUSE_INIT, UINT32_MAX};
    for (size_t i = 0; i < ARRAY_COUNT(opcodes); i++) {
        struct fuse_in_header header = {.opcode = opcodes[i], .nodeid = 5};
        uint8_t answer[PROTOCOL_REFUSAL_SIZE];
        assert_false(protocol_is_implemented(&header, sizeof header));
        assert_int_equal(protocol_effect(&header, sizeof header), PROTOCOL_CHANGES);
        struct protocol_access access = protocol_access(&header, sizeof header);
        assert_true(access.node_count == 1 && access.nodes[0] == 5 && !access.may_use_descriptor);
        struct protocol_extra extra =
            protocol_request(&(struct protocol){0}, &header, sizeof header);
        assert_false(extra.repeatable || extra.opens || extra.closes);
        assert_int_equal(protocol_refuse(&header, sizeof header, ENOSYS, answer), sizeof answer);
    }
}

static void only_a_read_only_open_is_a_read(void **state)
{
    (void)state;
    static const uint32_t modes[] = {O_WRONLY, O_RDWR, O_RDONLY | O_TRUNC, O_RDONLY};
    for (size_t i = 0; i < ARRAY_COUNT(modes); i++) {
        struct {
            struct fuse_in_header header;
            struct fuse_open_in in;
        } request = {{.opcode = FUSE_OPEN}, {.flags = modes[i]}};
        bool reads = modes[i] == O_RDONLY;
        assert_int_equal(protocol_effect(&request, sizeof request),
                         reads ? PROTOCOL_READS : PROTOCOL_CHANGES);
        assert_int_equal(
            protocol_request(&(struct protocol){0}, &request, sizeof request).repeatable, reads);
        assert_int_equal(protocol_effect(&request, sizeof request.header), PROTOCOL_CHANGES);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(set_id_goes),
                                       cmocka_unit_test(tmpfile_is_a_create),
                                       cmocka_unit_test(setxattr_is_shortened),
                                       cmocka_unit_test(init_asks),
                                       cmocka_unit_test(refusals),
                                       cmocka_unit_test(an_unlisted_operation_is_a_checked_change),
                                       cmocka_unit_test(only_a_read_only_open_is_a_read)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
