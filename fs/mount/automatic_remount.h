/* Keeps an fstab mount up without an administrator: -o retry, and the marker file on which
 * toystore-remount@.service waits (fs/service/remount). */
#ifndef TOYSTORE_FS_MOUNT_AUTOMATIC_REMOUNT_H
#define TOYSTORE_FS_MOUNT_AUTOMATIC_REMOUNT_H

#include <stdbool.h>

/* Implements -o retry: forks one mount attempt after another, and returns in each child. The parent
 * exits with the status of the first attempt that does not exit with `failed`. Call it before
 * threads exist. */
void supervision_retry(int failed);
/* The exit status by which a mount attempt reports that retrying cannot succeed. */
enum { SUPERVISION_GIVES_UP = 100 };

/* For root, runs the package's fs/service/register-mount, if it is installed, and waits for it.
 * That script starts the service that remounts an fstab line after a failure. With `leaves_session`
 * it also moves this process out of its login session, so call it before the watchdog is forked. */
void supervision_register(char *mountpoint, bool leaves_session);

/* If the remount service watches this mount point, creates the marker file on which it waits, and
 * locks that until this process ends. Returns the file's descriptor, which must stay open, or -1
 * without the service. */
int supervision_begin(const char *mountpoint);
/* Asks the remount service to mount again although this process unmounts. `marker` comes from
 * supervision_begin(). Does nothing if `reason` is empty or `marker` is -1. */
void supervision_note_failure(int marker, const char *reason);

#endif
