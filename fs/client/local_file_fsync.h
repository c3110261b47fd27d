/* Makes files and directories of this machine durable, on any kind of file system. */
#ifndef TOYSTORE_FS_CLIENT_LOCAL_FILE_FSYNC_H
#define TOYSTORE_FS_CLIENT_LOCAL_FILE_FSYNC_H

/* Calls fsync(), and returns 0 or a negative errno. A file that does not support it counts as
 * success: pipes, most devices and the directories of some file systems. */
int sync_if_possible(int fd);
/* Makes the entries of a directory durable. The arguments are those of openat(2). */
int sync_directory_at(int at, const char *name);

#endif
