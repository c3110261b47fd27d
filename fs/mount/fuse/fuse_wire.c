/* fuse_wire: see mount/fuse/fuse_wire.h. Only this file and handover_wire.c use the kernel's FUSE
 * structures. */
#include "mount/fuse/fuse_wire.h"

#include <fcntl.h>
#include <linux/fuse.h>

/* Bit 36 of the INIT flags, since Linux 6.6: allows mmap of a file opened with direct_io. */
enum { INIT2_DIRECT_IO_ALLOW_MMAP = 1 << 4 };
/* Bit 35 of the INIT flags, and the flag of an entry invalidation that it announces. Older headers
 * lack both. */
enum { INIT2_HAS_EXPIRE_ONLY = 1 << 3, NOTIFY_EXPIRE_ONLY = 1 };

/* Returns the body that follows the request's header; NULL if it is shorter than `wanted`. */
static void *body_of(void *bytes, size_t size, size_t wanted)
{
    return size >= sizeof(struct fuse_in_header) + wanted
               ? (uint8_t *)bytes + sizeof(struct fuse_in_header)
               : NULL;
}

/* Converts an extended SETXATTR to the short form that libfuse expects. Returns the removed
 * flags. */
static uint32_t shorten_setxattr(void *bytes, size_t size)
{
    struct fuse_setxattr_in *in = body_of(bytes, size, sizeof *in);
    if (in == NULL)
        return 0;
    uint32_t flags = in->setxattr_flags;
    uint8_t *to = (uint8_t *)in + FUSE_COMPAT_SETXATTR_IN_SIZE;
    const uint8_t *from = (const uint8_t *)in + sizeof *in;
    memmove(to, from, (size_t)((const uint8_t *)bytes + size - from));
    return flags;
}

struct protocol_extra protocol_request(struct protocol *protocol, void *bytes, size_t size)
{
    struct protocol_extra extra = {0};
    struct fuse_in_header *header = bytes;
    if (size < sizeof *header)
        return extra;
    extra.opens = header->opcode == FUSE_OPEN || header->opcode == FUSE_OPENDIR;
    extra.closes = header->opcode == FUSE_FLUSH || header->opcode == FUSE_RELEASE ||
                   header->opcode == FUSE_RELEASEDIR;
    /* The body, for each type of request that has flags; NULL if the request is too short. */
    const struct fuse_init_in *init = body_of(bytes, size, offsetof(struct fuse_init_in, flags2));
    const struct fuse_init_in *long_init = body_of(bytes, size, sizeof *long_init);
    const struct fuse_create_in *create = body_of(bytes, size, sizeof *create);
    const struct fuse_open_in *open = body_of(bytes, size, sizeof *open);
    const struct fuse_write_in *write = body_of(bytes, size, sizeof *write);
    const struct fuse_setattr_in *setattr = body_of(bytes, size, sizeof *setattr);
    switch (header->opcode) {
    case FUSE_INIT:
        protocol->long_setxattr = init && (init->flags & FUSE_SETXATTR_EXT) != 0;
        protocol->expire_only = long_init && (long_init->flags & FUSE_INIT_EXT) != 0 &&
                                (long_init->flags2 & INIT2_HAS_EXPIRE_ONLY) != 0;
        break;
    case FUSE_TMPFILE:
        header->opcode = FUSE_CREATE;
        extra.tmpfile = true;
        break;
    case FUSE_CREATE:
        extra.kills_set_id = create && (create->open_flags & FUSE_OPEN_KILL_SUIDGID) != 0;
        break;
    case FUSE_OPEN:
        extra.kills_set_id = open && (open->open_flags & FUSE_OPEN_KILL_SUIDGID) != 0;
        extra.repeatable = protocol_effect(bytes, size) == PROTOCOL_READS;
        break;
    case FUSE_WRITE:
        extra.kills_set_id = write && (write->write_flags & FUSE_WRITE_KILL_SUIDGID) != 0;
        break;
    case FUSE_SETATTR:
        extra.kills_set_id = setattr && (setattr->valid & FATTR_KILL_SUIDGID) != 0;
        break;
    case FUSE_SETXATTR:
        if (protocol->long_setxattr)
            extra.kills_set_gid =
                (shorten_setxattr(bytes, size) & FUSE_SETXATTR_ACL_KILL_SGID) != 0;
        break;
    case FUSE_LOOKUP:
    case FUSE_GETATTR:
    case FUSE_READLINK:
    case FUSE_OPENDIR:
    case FUSE_READDIR:
    case FUSE_READDIRPLUS:
    case FUSE_STATFS:
    case FUSE_GETXATTR:
    case FUSE_LISTXATTR:
        extra.repeatable = true;
        break;
    default:
        break;
    }
    return extra;
}

void protocol_describe(const void *bytes, size_t size, struct protocol_call *ret)
{
    enum { NO_NAME = -1 };
    static const struct {
        const char *operation;
        int name_offset; /* in the body */
    } kinds[] = {[FUSE_LOOKUP] = {"lookup", 0},
                 [FUSE_GETATTR] = {"getattr", NO_NAME},
                 [FUSE_SETATTR] = {"setattr", NO_NAME},
                 [FUSE_READLINK] = {"readlink", NO_NAME},
                 [FUSE_SYMLINK] = {"symlink", 0},
                 [FUSE_MKNOD] = {"mknod", sizeof(struct fuse_mknod_in)},
                 [FUSE_MKDIR] = {"mkdir", sizeof(struct fuse_mkdir_in)},
                 [FUSE_UNLINK] = {"unlink", 0},
                 [FUSE_RMDIR] = {"rmdir", 0},
                 [FUSE_RENAME] = {"rename", sizeof(struct fuse_rename_in)},
                 [FUSE_LINK] = {"link", sizeof(struct fuse_link_in)},
                 [FUSE_OPEN] = {"open", NO_NAME},
                 [FUSE_READ] = {"read", NO_NAME},
                 [FUSE_WRITE] = {"write", NO_NAME},
                 [FUSE_STATFS] = {"statfs", NO_NAME},
                 [FUSE_RELEASE] = {"release", NO_NAME},
                 [FUSE_FSYNC] = {"fsync", NO_NAME},
                 [FUSE_SETXATTR] = {"setxattr", NO_NAME},
                 [FUSE_GETXATTR] = {"getxattr", NO_NAME},
                 [FUSE_LISTXATTR] = {"listxattr", NO_NAME},
                 [FUSE_REMOVEXATTR] = {"removexattr", NO_NAME},
                 [FUSE_FLUSH] = {"close", NO_NAME},
                 [FUSE_OPENDIR] = {"opendir", NO_NAME},
                 [FUSE_READDIR] = {"readdir", NO_NAME},
                 [FUSE_FSYNCDIR] = {"fsync", NO_NAME},
                 [FUSE_GETLK] = {"lock test", NO_NAME},
                 [FUSE_SETLK] = {"lock", NO_NAME},
                 [FUSE_SETLKW] = {"lock", NO_NAME},
                 [FUSE_CREATE] = {"create", sizeof(struct fuse_create_in)},
                 [FUSE_FALLOCATE] = {"fallocate", NO_NAME},
                 [FUSE_READDIRPLUS] = {"readdir", NO_NAME},
                 [FUSE_RENAME2] = {"rename", sizeof(struct fuse_rename2_in)},
                 [FUSE_LSEEK] = {"lseek", NO_NAME},
                 [FUSE_COPY_FILE_RANGE] = {"copy_file_range", NO_NAME}};
    const struct fuse_in_header *header = bytes;
    ret->operation = "request";
    ret->node = size >= sizeof *header ? header->nodeid : 0;
    ret->name[0] = '\0';
    if (size < sizeof *header || header->opcode >= ARRAY_COUNT(kinds) ||
        kinds[header->opcode].operation == NULL)
        return;
    ret->operation = kinds[header->opcode].operation;
    size_t offset = sizeof *header + (size_t)kinds[header->opcode].name_offset;
    if (kinds[header->opcode].name_offset == NO_NAME || offset >= size)
        return;
    const char *name = (const char *)bytes + offset;
    size_t length = strnlen(name, min_size(size - offset, sizeof ret->name - 1));
    memcpy(ret->name, name, length);
    ret->name[length] = '\0';
}

size_t protocol_refuse(const void *bytes, size_t size, int error,
                       uint8_t ret_answer[PROTOCOL_REFUSAL_SIZE])
{
    static_assert(sizeof(struct fuse_out_header) == PROTOCOL_REFUSAL_SIZE, "an answer of a header");
    const struct fuse_in_header *header = bytes;
    if (size < sizeof *header || header->opcode == FUSE_FORGET ||
        header->opcode == FUSE_BATCH_FORGET || header->opcode == FUSE_INTERRUPT)
        return 0;
    struct fuse_out_header answer = {
        .len = sizeof answer, .error = -error, .unique = header->unique};
    memcpy(ret_answer, &answer, sizeof answer);
    return sizeof answer;
}

size_t protocol_expire_entry(uint64_t parent, const char *name, uint8_t *ret_message)
{
    size_t name_size = strlen(name), size = PROTOCOL_EXPIRY_HEAD_SIZE + name_size + 1;
    /* The last member of the body is called `padding` in older headers. */
    const struct {
        struct fuse_out_header header;
        struct fuse_notify_inval_entry_out body;
    } head = {{.len = (uint32_t)size, .error = FUSE_NOTIFY_INVAL_ENTRY},
              {parent, (uint32_t)name_size, NOTIFY_EXPIRE_ONLY}};
    static_assert(sizeof head == PROTOCOL_EXPIRY_HEAD_SIZE, "a header and a body");
    memcpy(ret_message, &head, sizeof head);
    memcpy(ret_message + sizeof head, name, name_size + 1);
    return size;
}

uint64_t *protocol_node(void *bytes, size_t size)
{
    struct fuse_in_header *header = bytes;
    bool has = size >= sizeof *header && header->opcode != FUSE_FORGET &&
               header->opcode != FUSE_BATCH_FORGET && header->opcode != FUSE_INTERRUPT &&
               header->opcode != FUSE_INIT && header->opcode != FUSE_DESTROY;
    return has ? &header->nodeid : NULL;
}

struct protocol_access protocol_access(void *bytes, size_t size)
{
    if (protocol_node(bytes, size) == NULL)
        return (struct protocol_access){0};
    const struct fuse_in_header *header = bytes;
    const uint64_t *second = body_of(bytes, size, sizeof *second);
    const char *name = body_of(bytes, size, sizeof "..");
    struct protocol_access access = {{header->nodeid}, .node_count = 1, .thread = header->pid};
    switch (header->opcode) {
    case FUSE_READ:
    case FUSE_WRITE:
    case FUSE_FLUSH:
    case FUSE_FSYNC:
    case FUSE_FSYNCDIR:
    case FUSE_RELEASE:
    case FUSE_RELEASEDIR:
    case FUSE_FALLOCATE:
    case FUSE_LSEEK:
    case FUSE_COPY_FILE_RANGE:
    case FUSE_GETLK:
    case FUSE_SETLK:
    case FUSE_SETLKW:
        access.node_count = 0;
        break;
    case FUSE_LINK:
    case FUSE_RENAME:
    case FUSE_RENAME2: /* the body begins with the linked file, or with the new directory */
        access.nodes[access.node_count++] = second ? *second : 0;
        break;
    case FUSE_LOOKUP:
        access.wants_parent = name && memcmp(name, "..", sizeof "..") == 0;
        break;
    default:
        access.may_use_descriptor = header->opcode != FUSE_OPEN;
        break;
    }
    return access;
}

enum protocol_effect protocol_effect(void *bytes, size_t size)
{
    const struct fuse_in_header *header = bytes;
    const struct fuse_open_in *open = body_of(bytes, size, sizeof *open);
    switch (header->opcode) {
    case FUSE_OPEN:
        return open && (open->flags & (O_ACCMODE | O_TRUNC)) != O_RDONLY ? PROTOCOL_CHANGES
                                                                         : PROTOCOL_READS;
    case FUSE_SETLK:
    case FUSE_SETLKW:
        return PROTOCOL_LOCKS;
    case FUSE_SETATTR:
    case FUSE_SYMLINK:
    case FUSE_MKNOD:
    case FUSE_MKDIR:
    case FUSE_UNLINK:
    case FUSE_RMDIR:
    case FUSE_RENAME:
    case FUSE_RENAME2:
    case FUSE_LINK:
    case FUSE_CREATE:
    case FUSE_TMPFILE:
    case FUSE_WRITE:
    case FUSE_FALLOCATE:
    case FUSE_SETXATTR:
    case FUSE_REMOVEXATTR:
        return PROTOCOL_CHANGES;
    default:
        return PROTOCOL_READS;
    }
}

/* Adds our feature flags to the body of the reply to INIT. PARALLEL_DIROPS: lookups in one
 * directory do not wait for each other. HANDLE_KILLPRIV_V2: requests say when to clear set-id bits;
 * without it, the kernel reads security.capability at each write. */
void protocol_init_answer(const struct protocol *protocol, void *bytes, size_t size)
{
    struct fuse_init_out *out = bytes;
    if (size < sizeof *out)
        return;
    out->flags |= FUSE_PARALLEL_DIROPS | FUSE_HANDLE_KILLPRIV_V2 | FUSE_INIT_EXT;
    if (protocol->long_setxattr)
        out->flags |= FUSE_SETXATTR_EXT;
    out->flags2 |= INIT2_DIRECT_IO_ALLOW_MMAP;
}
