/* Reads and patches raw FUSE messages; see fuse_wire.h. Only this file and
 * process_handover_messages.c use the kernel's FUSE structures. */
#include "mount/fuse/fuse_wire.h"

#include <fcntl.h>
#include <linux/fuse.h>

/* Bit 36 of the INIT flags, since Linux 6.6: allows mmap of a file opened with direct_io. */
enum { INIT2_DIRECT_IO_ALLOW_MMAP = 1 << 4 };
/* Bit 35 of the INIT flags, and the flag of an entry invalidation that it announces. Older headers
 * lack both. */
enum { INIT2_HAS_EXPIRE_ONLY = 1 << 3, NOTIFY_EXPIRE_ONLY = 1 };

/* The object of an operation, which decides what a confined export checks (export_confinement.h).
 */
enum target {
    ON_NODE,       /* the node in the header; always checked */
    ON_TWO_NODES,  /* also the node with which the body begins; both are checked */
    ON_NODE_OR_FD, /* not checked while the node is an open file: fstat(2) sends no handle */
    ON_HANDLE,     /* an open file or directory, which was checked when it was opened */
    ON_CONNECTION  /* no node is checked, and the request is never routed to a snapshot */
};

enum { NO_NAME = -1 };
enum {
    REPEATABLE = 1, /* may fail with EINTR and be sent again; comes from the calling thread */
    OPENS = 2,      /* creates a handle, so its snapshot must be held */
    CLOSES = 4,     /* closes a handle, so it is served even after its snapshot has expired */
    NO_REPLY = 8    /* the kernel expects no reply */
};

/* One row for each implemented operation; see "Add a FUSE operation" in fs/README.md. */
static const struct operation {
    const char *name; /* the operation's name in log messages */
    /* Whether the operation changes, reads or locks the node in the header. */
    enum protocol_effect effect;
    enum target target;
    int name_offset; /* offset of a directory entry's name in the body, for the log; or NO_NAME */
    unsigned flags;
} operations[] = {
    [FUSE_INIT] = {"init", PROTOCOL_READS, ON_CONNECTION, NO_NAME, 0},
    [FUSE_DESTROY] = {"destroy", PROTOCOL_READS, ON_CONNECTION, NO_NAME, 0},
    [FUSE_INTERRUPT] = {"interrupt", PROTOCOL_READS, ON_CONNECTION, NO_NAME, NO_REPLY},
    [FUSE_FORGET] = {"forget", PROTOCOL_READS, ON_CONNECTION, NO_NAME, NO_REPLY},
    [FUSE_BATCH_FORGET] = {"forget", PROTOCOL_READS, ON_CONNECTION, NO_NAME, NO_REPLY},
    [FUSE_LOOKUP] = {"lookup", PROTOCOL_READS, ON_NODE, 0, REPEATABLE},
    [FUSE_GETATTR] = {"getattr", PROTOCOL_READS, ON_NODE_OR_FD, NO_NAME, REPEATABLE},
    [FUSE_SETATTR] = {"setattr", PROTOCOL_CHANGES, ON_NODE_OR_FD, NO_NAME, 0},
    [FUSE_READLINK] = {"readlink", PROTOCOL_READS, ON_NODE_OR_FD, NO_NAME, REPEATABLE},
    [FUSE_STATFS] = {"statfs", PROTOCOL_READS, ON_NODE_OR_FD, NO_NAME, REPEATABLE},
    [FUSE_GETXATTR] = {"getxattr", PROTOCOL_READS, ON_NODE_OR_FD, NO_NAME, REPEATABLE},
    [FUSE_LISTXATTR] = {"listxattr", PROTOCOL_READS, ON_NODE_OR_FD, NO_NAME, REPEATABLE},
    [FUSE_SETXATTR] = {"setxattr", PROTOCOL_CHANGES, ON_NODE_OR_FD, NO_NAME, 0},
    [FUSE_REMOVEXATTR] = {"removexattr", PROTOCOL_CHANGES, ON_NODE_OR_FD, NO_NAME, 0},
    [FUSE_CREATE] = {"create", PROTOCOL_CHANGES, ON_NODE, sizeof(struct fuse_create_in), 0},
    [FUSE_TMPFILE] = {"create", PROTOCOL_CHANGES, ON_NODE, sizeof(struct fuse_create_in), 0},
    [FUSE_MKNOD] = {"mknod", PROTOCOL_CHANGES, ON_NODE, sizeof(struct fuse_mknod_in), 0},
    [FUSE_MKDIR] = {"mkdir", PROTOCOL_CHANGES, ON_NODE, sizeof(struct fuse_mkdir_in), 0},
    [FUSE_SYMLINK] = {"symlink", PROTOCOL_CHANGES, ON_NODE, 0, 0},
    [FUSE_UNLINK] = {"unlink", PROTOCOL_CHANGES, ON_NODE, 0, 0},
    [FUSE_RMDIR] = {"rmdir", PROTOCOL_CHANGES, ON_NODE, 0, 0},
    [FUSE_LINK] = {"link", PROTOCOL_CHANGES, ON_TWO_NODES, sizeof(struct fuse_link_in), 0},
    [FUSE_RENAME] = {"rename", PROTOCOL_CHANGES, ON_TWO_NODES, sizeof(struct fuse_rename_in), 0},
    [FUSE_RENAME2] = {"rename", PROTOCOL_CHANGES, ON_TWO_NODES, sizeof(struct fuse_rename2_in), 0},
    /* protocol_effect() counts an open for writing as a change. */
    [FUSE_OPEN] = {"open", PROTOCOL_READS, ON_NODE, NO_NAME, OPENS | REPEATABLE},
    [FUSE_READ] = {"read", PROTOCOL_READS, ON_HANDLE, NO_NAME, 0},
    [FUSE_WRITE] = {"write", PROTOCOL_CHANGES, ON_HANDLE, NO_NAME, 0},
    [FUSE_FALLOCATE] = {"fallocate", PROTOCOL_CHANGES, ON_HANDLE, NO_NAME, 0},
    [FUSE_LSEEK] = {"lseek", PROTOCOL_READS, ON_HANDLE, NO_NAME, 0},
    /* The header names the source. The handler refuses a destination in a snapshot. */
    [FUSE_COPY_FILE_RANGE] = {"copy_file_range", PROTOCOL_READS, ON_HANDLE, NO_NAME, 0},
    [FUSE_FSYNC] = {"fsync", PROTOCOL_READS, ON_HANDLE, NO_NAME, 0},
    [FUSE_FLUSH] = {"close", PROTOCOL_READS, ON_HANDLE, NO_NAME, CLOSES},
    [FUSE_RELEASE] = {"release", PROTOCOL_READS, ON_HANDLE, NO_NAME, CLOSES},
    [FUSE_GETLK] = {"lock test", PROTOCOL_READS, ON_HANDLE, NO_NAME, 0},
    [FUSE_SETLK] = {"lock", PROTOCOL_LOCKS, ON_HANDLE, NO_NAME, 0},
    [FUSE_SETLKW] = {"lock", PROTOCOL_LOCKS, ON_HANDLE, NO_NAME, 0},
    [FUSE_OPENDIR] = {"opendir", PROTOCOL_READS, ON_NODE, NO_NAME, OPENS | REPEATABLE},
    [FUSE_READDIR] = {"readdir", PROTOCOL_READS, ON_NODE, NO_NAME, REPEATABLE},
    [FUSE_READDIRPLUS] = {"readdir", PROTOCOL_READS, ON_NODE, NO_NAME, REPEATABLE},
    [FUSE_FSYNCDIR] = {"fsync", PROTOCOL_READS, ON_HANDLE, NO_NAME, 0},
    [FUSE_RELEASEDIR] = {"release", PROTOCOL_READS, ON_HANDLE, NO_NAME, CLOSES},
};

/* An opcode without a row gets the strictest properties. */
static const struct operation unlisted = {"request", PROTOCOL_CHANGES, ON_NODE, NO_NAME, 0};

static const struct operation *operation_of(const void *bytes, size_t size)
{
    const struct fuse_in_header *header = bytes;
    bool is_listed = size >= sizeof *header && header->opcode < ARRAY_COUNT(operations) &&
                     operations[header->opcode].name != NULL;
    return is_listed ? &operations[header->opcode] : &unlisted;
}

bool protocol_is_implemented(const void *bytes, size_t size)
{
    return operation_of(bytes, size) != &unlisted;
}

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
    unsigned flags = operation_of(bytes, size)->flags;
    extra.opcode = header->opcode;
    extra.opens = (flags & OPENS) != 0;
    extra.closes = (flags & CLOSES) != 0;
    extra.repeatable = (flags & REPEATABLE) != 0 && protocol_effect(bytes, size) == PROTOCOL_READS;
    /* The body, for each type of request that has flags; NULL if the request is too short. */
    const struct fuse_init_in *init = body_of(bytes, size, offsetof(struct fuse_init_in, flags2));
    const struct fuse_init_in *long_init = body_of(bytes, size, sizeof *long_init);
    const struct fuse_create_in *create = body_of(bytes, size, sizeof *create);
    const struct fuse_open_in *open = body_of(bytes, size, sizeof *open);
    const struct fuse_read_in *read = body_of(bytes, size, sizeof *read);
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
        break;
    case FUSE_READDIR:
    case FUSE_READDIRPLUS: /* the directories of programs have O_DIRECTORY or O_LARGEFILE */
        extra.seeks_name = read && read->flags == O_RDONLY;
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
    default:
        break;
    }
    return extra;
}

void protocol_describe(const void *bytes, size_t size, struct protocol_call *ret)
{
    const struct operation *operation = operation_of(bytes, size);
    const struct fuse_in_header *header = bytes;
    ret->operation = operation->name;
    ret->node = size >= sizeof *header ? header->nodeid : 0;
    ret->name[0] = '\0';
    size_t offset = sizeof *header + (size_t)operation->name_offset;
    if (operation->name_offset == NO_NAME || offset >= size)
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
    if (size < sizeof *header || (operation_of(bytes, size)->flags & NO_REPLY) != 0)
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
    bool has = size >= sizeof *header && operation_of(bytes, size)->target != ON_CONNECTION;
    return has ? &header->nodeid : NULL;
}

struct protocol_access protocol_access(void *bytes, size_t size)
{
    if (protocol_node(bytes, size) == NULL)
        return (struct protocol_access){0};
    const struct fuse_in_header *header = bytes;
    const uint64_t *second = body_of(bytes, size, sizeof *second);
    const char *name = body_of(bytes, size, sizeof "..");
    enum target target = operation_of(bytes, size)->target;
    struct protocol_access access = {{header->nodeid}, .thread = header->pid};
    access.node_count = target == ON_HANDLE ? 0 : 1;
    if (target == ON_TWO_NODES)
        access.nodes[access.node_count++] = second ? *second : 0;
    access.may_use_descriptor = target == ON_NODE_OR_FD;
    access.wants_parent =
        header->opcode == FUSE_LOOKUP && name && memcmp(name, "..", sizeof "..") == 0;
    return access;
}

enum protocol_effect protocol_effect(void *bytes, size_t size)
{
    const struct operation *operation = operation_of(bytes, size);
    const struct fuse_open_in *open = body_of(bytes, size, sizeof *open);
    if (operation == &operations[FUSE_OPEN] &&
        (open == NULL || (open->flags & (O_ACCMODE | O_TRUNC)) != O_RDONLY))
        return PROTOCOL_CHANGES;
    return operation->effect;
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
