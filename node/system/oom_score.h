/* oom_score: makes our own programs the last choice of the out-of-memory killer. A killed mount
 * loses unpublished data and disconnects all its programs, and a killed node costs a replica.
 *
 * Failures are ignored: a user or a container lacks CAP_SYS_RESOURCE, and must run all the same.
 * `process` is a directory name in /proc. */
#ifndef TOYSTORE_SYSTEM_OOM_SCORE_H
#define TOYSTORE_SYSTEM_OOM_SCORE_H

#include <stdbool.h>

/* The oom_score_adj of toystore's programs, as in the systemd units of fs/service. With -1000, not
 * even a process that leaks could be killed. */
enum { OOM_SCORE_PROTECTED = -900 };

/* These read and write /proc/`process`/oom_score_adj, and return false if they cannot. */
bool oom_score_read(const char *process, int *ret_score);
bool oom_score_write(const char *process, int score);
/* Lowers the process's oom_score_adj, if the caller is root and the value is still the default. */
void oom_score_protect(const char *process);

#endif
