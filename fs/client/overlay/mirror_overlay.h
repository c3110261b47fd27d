/* Shows a tree in which each directory that receives a mirror is replaced by its last completely
 * received snapshot, called a *cut*.
 *
 * A receiver's directory is consistent only between runs, so backups and mirrors must not read it.
 * An overlay belongs to a store_io, and replaces such a directory by a *redirect*: its node in the
 * snapshot of the cut, which has a vfs of its own. Use vfs_of() with every node below the top.
 *
 * Where there is no such snapshot, the receiver's journal decides:
 *
 *   no journal              the directory is read as it is, without the staging directory
 *   of the first run        the directory is empty
 *   of a later run, or the  the directory cannot be read: -EBUSY
 *   notes are unreadable
 *
 * Listings also lack the unfinished copies of older releases (COPY_PREFIX).
 */
#ifndef TOYSTORE_FS_CLIENT_OVERLAY_MIRROR_OVERLAY_H
#define TOYSTORE_FS_CLIENT_OVERLAY_MIRROR_OVERLAY_H

#include "client/overlay/mirror_targets.h"

/* Makes `io` read each mirror target in the tree at `top` from its last completely received
 * snapshot, and holds those snapshots until overlay_close(). Snapshots newer than `at_us` are not
 * used, unless it is 0. */
void overlay_open(struct store_io *io, const char *top, uint64_t at_us);
/* Calls overlay_open(), and reads the attributes of `top` into `reply`. Opens no overlay if `top`
 * is unreadable, which spares a command the further timeouts of an outage. */
void overlay_open_top(struct store_io *io, const char *top, uint64_t at_us, struct reply *reply);
/* Like overlay_open(), but reads the mirror targets from the snapshots in `cuts`, which the caller
 * keeps from being released. */
void overlay_open_with(struct store_io *io, const char *top, const struct received_cuts *cuts);
/* Frees the overlay of `io`, if any. No node from its snapshots may still be referenced. */
void overlay_close(struct store_io *io);

/* Returns the read error that may have kept the overlay from finding a mirror's snapshot, or
 * NULL. */
const struct reply *overlay_outage(const struct store_io *io);
/* Lists the mirror snapshots from which the overlay of `io` reads parts of the tree. */
void overlay_list_cuts(const struct store_io *io, struct received_cuts *ret);
/* Prints which directories are read from a mirror's snapshot instead of directly. */
void overlay_announce(const struct store_io *io);

/* Like vfs_stat() of the overlay's top directory, but blocks. `reply` must be zeroed. */
void overlay_stat_top(struct store_io *io, struct reply *reply);
/* Reads into `reply` the attributes of `path`, the store path of the overlay's top directory or of
 * one above it. Blocks, like overlay_stat_top(). */
void overlay_stat_path(struct store_io *io, const char *path, struct reply *reply);
/* Edits a completed page of vfs_list() for `directory` so that it hides a mirror's partly applied
 * changes. `path` is the directory's path below the overlay's top. May turn the page into an error.
 * Does nothing if `io` has no overlay. */
void overlay_edit_page(struct store_io *io, struct vfs_node *directory, const char *path,
                       struct reply *page);
/* Returns a number for the mirror snapshot from which `node` is read, or 0 if there is none. Two
 * names are hard links only if they have the same number, because each snapshot has its own version
 * of a file. */
uint8_t overlay_part_of(const struct store_io *io, const struct vfs_node *node);

#endif
