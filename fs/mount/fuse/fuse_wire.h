/* fuse_wire: the properties of each FUSE operation, and the features that libfuse 3.14 neither
 * requests nor passes to its handlers. We read and patch the raw messages between the device and
 * libfuse. */
#ifndef TOYSTORE_FS_MOUNT_FUSE_FUSE_WIRE_H
#define TOYSTORE_FS_MOUNT_FUSE_FUSE_WIRE_H

#include "base/base.h"

struct protocol {
    bool long_setxattr; /* the kernel sends the extended form of SETXATTR */
    bool expire_only;   /* true if the kernel can expire a cached dentry without dropping it */
};

/* Properties of a request that libfuse does not pass to the handler. */
struct protocol_extra {
    uint32_t opcode; /* the FUSE opcode as the kernel sent it, before any rewriting */
    bool tmpfile;    /* true for an O_TMPFILE open, which is passed to libfuse as a CREATE */
    /* True if this WRITE, SETATTR, OPEN or CREATE must clear the set-ID bits, as in struct
     * fs_caller. */
    bool kills_set_id;
    /* True if this SETXATTR of an ACL must clear S_ISGID: the caller is not in the file's group. */
    bool kills_set_gid;
    /* `opens` is true for OPEN and OPENDIR; `closes` for FLUSH, RELEASE and RELEASEDIR. */
    bool opens, closes;
    /* True if the request changes nothing, so it may fail with EINTR and be sent again. */
    bool repeatable;
    /* True for a READDIR that the kernel itself sends, to find the name behind an NFS file
     * handle. */
    bool seeks_name;
};

/* Returns false if the mount does not implement the raw FUSE request's opcode. The other
 * protocol_*() functions treat such a request as a change of the inode in its header. */
bool protocol_is_implemented(const void *bytes, size_t size);
/* Returns the properties of a raw request that libfuse would drop, and rewrites TMPFILE and
 * extended SETXATTR in place into forms that libfuse knows. Call this before libfuse gets the
 * request. */
struct protocol_extra protocol_request(struct protocol *protocol, void *bytes, size_t size);
/* protocol_refuse() builds the reply that fails a request with `error` (a positive errno). It
 * returns the size, or 0 if the request takes no reply. */
enum { PROTOCOL_REFUSAL_SIZE = 16 };
size_t protocol_refuse(const void *bytes, size_t size, int error,
                       uint8_t ret_answer[PROTOCOL_REFUSAL_SIZE]);
/* protocol_expire_entry() builds the notification that makes the kernel look `name` up again at its
 * next use, without dropping the dentry. `ret_message` needs room for PROTOCOL_EXPIRY_HEAD_SIZE
 * bytes and the name with its NUL. It returns the size. */
enum { PROTOCOL_EXPIRY_HEAD_SIZE = 32 };
size_t protocol_expire_entry(uint64_t parent, const char *name, uint8_t *ret_message);
/* Returns a pointer to the request's node id; NULL for FORGET, INTERRUPT, INIT and DESTROY. */
uint64_t *protocol_node(void *bytes, size_t size);
/* The inodes that a FUSE request accesses by node id, not through an open file. */
struct protocol_access {
    uint64_t nodes[2];
    size_t node_count;
    uint32_t thread;
    /* True if the request may come from fstat(2), fchmod(2) or the like, which send no file
     * handle. */
    bool may_use_descriptor;
    bool wants_parent; /* true if the request is a lookup of ".." */
};
struct protocol_access protocol_access(void *bytes, size_t size);
/* A description of a FUSE request, for log messages. */
struct protocol_call {
    const char *operation; /* name of the FUSE operation; a static string */
    uint64_t node;
    char name[256]; /* the name in the directory `node` that the request concerns; "" if none */
};
void protocol_describe(const void *bytes, size_t size, struct protocol_call *ret);
/* Whether a request changes, reads or locks a file. In a snapshot, a change fails with EROFS, a
 * lock is granted at once, and only a read reaches its handler. */
enum protocol_effect { PROTOCOL_CHANGES, PROTOCOL_READS, PROTOCOL_LOCKS };
enum protocol_effect protocol_effect(void *bytes, size_t size);
/* Adds our feature flags to the body of the reply to INIT. */
void protocol_init_answer(const struct protocol *protocol, void *bytes, size_t size);

#endif
