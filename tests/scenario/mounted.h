/* mounted: the file layer on a node of the scenario cluster, as mount.toystore has it, and calls of
 * programs, as a kernel passes them on. It keeps no names, and attributes for 20 ms. */
#ifndef TOYSTORE_TEST_MOUNTED_H
#define TOYSTORE_TEST_MOUNTED_H

#include "cluster.h"
#include "fs/core/requests/fs.h"

#include <fcntl.h>

struct mounted;
struct mounted *mounted_new(unsigned node);
/* Those that are made from now on look at the cluster's quotas. */
void mounted_heed_quotas(bool heeds);
/* Those that are made from now on have -o delegate. */
void mounted_delegate(bool on);
/* Those that are made from now on have this -o timeout; 0: the default. */
void mounted_timeout(unsigned ms);
void mounted_free(struct mounted *mounted); /* drained before */
struct fs *mounted_fs(struct mounted *mounted);
const struct store_face *mounted_face(const struct mounted *mounted);
/* Withholds the result of the mount's next put of a key that begins with `prefix`, until
 * mounted_resume(). The put takes effect, and the mount's other requests go on. */
void mounted_stall(struct mounted *mounted, const char *prefix);
/* Runs until that result is withheld. */
void mounted_await_stall(struct mounted *mounted);
void mounted_resume(struct mounted *mounted);

/* Paths are those of programs. Calls return 0 or a negative errno. */
int mounted_cd(struct mounted *mounted, const char *path);
int mounted_stat(struct mounted *mounted, const char *path);
int mounted_open(struct mounted *mounted, const char *path, int flags, uint64_t *ret_handle);
int mounted_write(struct mounted *mounted, uint64_t handle, const char *text);
int mounted_pwrite(struct mounted *mounted, uint64_t handle, uint64_t offset, struct slice data);
/* Returns true if the open file has exactly these bytes at `offset`. */
bool mounted_has(struct mounted *mounted, uint64_t handle, uint64_t offset, struct slice data);
int mounted_fsync(struct mounted *mounted, uint64_t handle);
/* flock(2) of an open file, which waits. */
int mounted_flock(struct mounted *mounted, uint64_t node, uint64_t handle, bool unlocks);
uint64_t mounted_node(struct mounted *mounted, const char *path); /* 0: there is none */
/* One of several descriptors, as dup2 leaves them; the last one. */
int mounted_close_copy(struct mounted *mounted, uint64_t handle);
int mounted_close(struct mounted *mounted, uint64_t handle);
int mounted_mkdir(struct mounted *mounted, const char *path);
int mounted_unlink(struct mounted *mounted, const char *path);
int mounted_rmdir(struct mounted *mounted, const char *path);
int mounted_chmod(struct mounted *mounted, const char *path, mode_t mode);
mode_t mounted_mode(struct mounted *mounted, const char *path); /* 0: there is none */
int mounted_link(struct mounted *mounted, const char *from, const char *to);
int mounted_rename(struct mounted *mounted, const char *from, const char *to);

/* Creates, writes and closes a file. The test fails if a step does. */
void mounted_create(struct mounted *mounted, const char *path, const char *content);
/* Returns true if the file can be opened, and begins with `content`. */
bool mounted_file_has(struct mounted *mounted, const char *path, const char *content);

#endif
