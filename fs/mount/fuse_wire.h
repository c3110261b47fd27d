/* fuse_wire: what the kernel says and libfuse 3.14 keeps to itself, and what libfuse does not ask
 * the kernel for. Both are read and mended in the bytes, on their way through the device. */
#ifndef TOYSTORE_FS_MOUNT_FUSE_WIRE_H
#define TOYSTORE_FS_MOUNT_FUSE_WIRE_H

#include "base/base.h"

struct protocol {
    bool long_setxattr; /* the kernel can say more with a SETXATTR */
};

/* What a request says beside what its handler is called with. */
struct protocol_extra {
    bool tmpfile;       /* an O_TMPFILE, which libfuse is given as a CREATE */
    bool kills_set_id;  /* WRITE, SETATTR, OPEN, CREATE: as in struct fs_caller */
    bool kills_set_gid; /* SETXATTR of an ACL: S_ISGID goes, the caller is not in that group */
    bool opens, closes; /* OPEN or OPENDIR; FLUSH, RELEASE or RELEASEDIR */
    bool repeatable;    /* it changes nothing, so it may fail with EINTR and be sent again */
};

/* Before libfuse sees the request. */
struct protocol_extra protocol_request(struct protocol *protocol, void *bytes, size_t size);
/* Makes the answer that refuses a request with `error` (a positive errno). 0: it wants none. */
enum { PROTOCOL_REFUSAL_SIZE = 16 };
size_t protocol_refuse(const void *bytes, size_t size, int error,
                       uint8_t ret_answer[PROTOCOL_REFUSAL_SIZE]);
/* The node that the request is about; NULL: none, or it is one that ends what was begun before. */
uint64_t *protocol_node(void *bytes, size_t size);
/* Does the request change anything, or lock it? */
enum protocol_does { PROTOCOL_READS, PROTOCOL_CHANGES, PROTOCOL_LOCKS };
enum protocol_does protocol_does(void *bytes, size_t size);
/* The body of the answer to INIT. */
void protocol_init_answer(const struct protocol *protocol, void *bytes, size_t size);

#endif
