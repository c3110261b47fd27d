/* process_handover_messages: the raw FUSE messages of a handover. They bypass libfuse, because one
 * process receives the request and another one answers it. */
#ifndef TOYSTORE_FS_MOUNT_FUSE_PROCESS_HANDOVER_MESSAGES_H
#define TOYSTORE_FS_MOUNT_FUSE_PROCESS_HANDOVER_MESSAGES_H

#include "base/buf.h"

#include <sys/ioctl.h>

/* The ioctl on a directory of the mount that asks for a handover. It returns 0 if the new
 * executable serves, and 1 if the old one does. The message says which version, or why. Every
 * release must keep it as it is. */
struct handover_answer {
    char message[1024];
};
#define HANDOVER_IOCTL _IOR('t', 0xe1, struct handover_answer)

/* Returns true if the raw FUSE request is the ioctl that asks to move the mount to a new process
 * (HANDOVER_IOCTL), and then sets its `unique` number and its caller's uid. */
bool wire_asks_for_handover(struct slice request, uint64_t *ret_unique, uint32_t *ret_uid);
void wire_answer_handover(struct buf *out, uint64_t unique, bool has_failed, const char *message);

/* Returns true if the FUSE request can wait for the mount's next process without holding a lock in
 * the kernel: it takes or releases a file lock, or interrupts one of the requests set aside in
 * `parked`. */
bool wire_may_park(struct slice request, struct slice parked);
/* Removes and returns the first of the concatenated raw requests; empty if it is incomplete. */
struct slice wire_next_request(struct slice *requests);

#endif
