/* The command through which the sender reaches the receiver. */
#ifndef TOYSTORE_FS_MIRROR_SEND_RECEIVER_PROCESS_H
#define TOYSTORE_FS_MIRROR_SEND_RECEIVER_PROCESS_H

#include <sys/types.h>

/* Starts a command with pipes as its standard input and output, and returns the other ends. */
pid_t child_start(char **command, int *ret_from, int *ret_to);
/* Waits for the command after its pipes have been closed, and ends it if it takes longer than
 * `patience_ms`. Returns its wait status, or -1 if it had to be ended. */
int child_finish(pid_t pid, unsigned patience_ms);

#endif
