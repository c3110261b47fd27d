/* What /proc says about the thread that made a FUSE request.
 *
 * A request's pid is a thread id. It is 0 if the caller is outside the mount's PID namespace, and
 * /proc may hide a caller whose pid is known. No user of these functions may lose data then.
 * None of them waits for an exec, so the event loop may call them (procfs_access.h). */
#ifndef TOYSTORE_FS_MOUNT_CALLING_PROCESS_H
#define TOYSTORE_FS_MOUNT_CALLING_PROCESS_H

#include "base/base.h"

enum caller_state {
    CALLER_ALIVE,
    CALLER_KILLED, /* a fatal signal is pending, or the thread is closing its files after one */
    CALLER_HIDDEN  /* /proc does not show the calling thread */
};
enum caller_state caller_state(uint32_t thread);
/* Returns true if the contents of /proc/PID/status show a fatal signal. */
bool status_is_killed(const char *status);

/* Returns the id of the thread's process, or 0 if /proc does not show the thread, for example
 * because it has ended. */
uint32_t process_of(uint32_t thread);
/* Returns the id of the process's parent, or 0 if /proc does not show the process. */
uint32_t process_parent(uint32_t process);
/* Returns the process's number of threads, or 0 if /proc does not show the process. */
uint32_t process_thread_count(uint32_t process);

bool process_has_ended(uint32_t process);

/* Tracks whether a thread has run since its FUSE request was answered. Set `thread`, and zero the
 * rest. */
struct caller_progress {
    uint32_t thread;
    uint64_t ran_ns; /* the thread's CPU time at the first caller_has_resumed(); 0: unknown */
};
/* Returns true if the thread has certainly run since the reply to its FUSE request woke it: it
 * sleeps again, has ended, or has used CPU time since this function was first called for it. */
bool caller_has_resumed(struct caller_progress *caller);

/* Returns true if /proc shows `gid` among the thread's supplementary groups. */
bool caller_is_in_group(uint32_t thread, uint32_t gid);

/* Returns true if the kernel is closing the thread's files because it has exited or was killed. */
bool caller_is_exiting(uint32_t thread);

/* Returns a hash (fs_program_hash()) of the name of the program that the thread's process runs, or
 * 0 if /proc does not show it. An exec changes that name. */
uint64_t caller_program(uint32_t thread);
/* Gets the inode number of the thread's descriptor `fd`, without a request to its file system.
 * Errors: -EBADF if the descriptor is closed; others if /proc does not show the number, as before
 * Linux 5.14. */
int caller_descriptor_inode(uint32_t thread, int fd, uint64_t *ret_inode);

#endif
