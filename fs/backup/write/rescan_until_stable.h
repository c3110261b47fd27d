/* Writes a directory tree into an archive, in as many passes as it takes.
 *
 * A snapshot takes one pass. Among current files, an entry that is renamed from a directory not yet
 * scanned into one already scanned would be missed. So each further pass scans the names again and
 * appends what is new, until a pass finds every name and every directory time unchanged.
 * If none does, a census (client/walks/missed_file_check.h) decides whether the archive is
 * complete. */
#ifndef TOYSTORE_FS_BACKUP_WRITE_RESCAN_UNTIL_STABLE_H
#define TOYSTORE_FS_BACKUP_WRITE_RESCAN_UNTIL_STABLE_H

#include "backup/write/files_to_archive.h"

/* Archives the files below `top` that differ from copier->index (NULL: all), and updates the index.
 * The archive is complete if copier_can_continue() and copier->failures is 0. */
void passes_run(struct copier *copier, struct vfs_node *top);

#endif
