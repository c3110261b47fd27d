/* Requests as they come from the kernel's device, of every kind and cut anywhere. */
#include "fuzz.h"

#include "mount/fuse/fuse_wire.h"

#include <linux/fuse.h>

#include <stdlib.h>

void fuzz_one(struct slice bytes)
{
    struct protocol protocol = {.long_setxattr = bytes.size % 2 == 0};
    uint8_t answer[PROTOCOL_REFUSAL_SIZE], *request = malloc(bytes.size ? bytes.size : 1);
    assert(request);
    if (bytes.size)
        memcpy(request, bytes.data, bytes.size);
    size_t size = protocol_refuse(request, bytes.size, EIO, answer);
    assert(size == 0 || size == sizeof answer);
    struct protocol_access access = protocol_access(request, bytes.size);
    assert(access.node_count == 0 || size > 0); /* a request that is checked can be refused */
    assert(protocol_effect(request, bytes.size) == PROTOCOL_CHANGES ||
           protocol_is_implemented(request, bytes.size));
    protocol_describe(request, bytes.size, &(struct protocol_call){0});
    struct protocol_extra extra = protocol_request(&protocol, request, bytes.size);
    assert(!extra.kills_set_gid || !extra.kills_set_id);
    protocol_init_answer(&protocol, request, bytes.size);
    free(request);
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    static const uint32_t opcodes[] = {FUSE_INIT,   FUSE_TMPFILE, FUSE_CREATE,   FUSE_OPEN,
                                       FUSE_READ,   FUSE_WRITE,   FUSE_SETXATTR, FUSE_SETATTR,
                                       FUSE_LOOKUP, FUSE_LINK,    FUSE_RENAME2,  FUSE_BMAP};
    struct fuse_in_header header = {.opcode = opcodes[prng_below(prng, ARRAY_COUNT(opcodes))]};
    buf_append(out, &header, sizeof header);
    for (uint64_t i = prng_below(prng, 100); i > 0; i--) {
        uint8_t byte = (uint8_t)prng_next(prng);
        buf_append(out, &byte, 1);
    }
}
