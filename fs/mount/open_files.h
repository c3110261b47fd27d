/* open_files: reports a mount's open files to its node, so that a sweep keeps their chunks,
 * and `toystore locks` finds their locks. */
#ifndef TOYSTORE_FS_MOUNT_OPEN_FILES_H
#define TOYSTORE_FS_MOUNT_OPEN_FILES_H

struct fs;
struct toystore;

/* Makes the node report the open files of `fs`, so that their chunks are kept. Call it on the
 * node's thread. `fs` must outlive the node. */
void open_files_report(struct toystore *node, struct fs *fs);
/* Reports every file as open until open_files_report(). Call it before the node runs. */
void open_files_assume_all(struct toystore *node);

#endif
