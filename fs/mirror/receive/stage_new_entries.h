/* Creates the new objects of a plan in the staging directory (staging_directory.h). The mirrored
 * files stay as they are meanwhile. What an interrupted run has staged for the same plan is kept.
 */
#ifndef TOYSTORE_FS_MIRROR_RECEIVE_STAGE_NEW_ENTRIES_H
#define TOYSTORE_FS_MIRROR_RECEIVE_STAGE_NEW_ENTRIES_H

#include "mirror/format/needed_files.h"
#include "mirror/receive/staging_directory.h"
#include "mirror/concurrent_calls.h"
#include "vfs/vfs_content_fingerprint.h"

struct stage {
    const struct run *run;
    struct scanned_tree *base;
    const struct plan *plan;
    char *path;
    struct scanned_tree scanned; /* access to the staging directory */
    struct window window;
    struct node_cache directories; /* nodes of the new directories, by their entries in the plan */
    /* An entry that the plan creates -> its nearest ancestor that already exists on the
     * receiver. */
    struct entry_map homes;
    /* The existing ancestor directory that stage_home() looked up last; `home_node` caches its
     * node. */
    uint32_t home;
    struct vfs_node *home_node;
    struct needs needs;
    struct vfs_file *writing; /* the file that is open for writing, or NULL */
};

/* Creates the plan's new entries in the staging directory, except for file contents, which
 * stage->needs then lists. The snapshot id `cut` distinguishes this plan from earlier ones. */
void stage_open(struct stage *stage, struct scanned_tree *base, const struct plan *plan,
                uint32_t cut);
/* Waits until everything that was staged is durable, and frees the stage. */
void stage_close(struct stage *stage);

/* Supplies the contents of the plan's new file `entry` (of stage->needs) by hard-linking the live
 * file at the same path into the staging directory. */
void stage_existing_file(struct stage *stage, uint32_t entry);

/* Returns the staging path of the plan's new `entry`. May block. The result borrows from `name`. */
struct vfs_path stage_place(struct stage *stage, uint32_t entry, struct tree_name *name);
/* Returns the existing directory whose storage class and snapshot setting a new object gets. */
struct vfs_node *stage_home(struct stage *stage, uint32_t entry);

/* ---- stage_file_contents.c: the contents of one file ---- */

struct stage_file {
    struct stage *stage;
    uint32_t entry;
    uint64_t size;
    struct vfs_file *basis;
    uint64_t offset; /* end of the range that has been written so far */
    uint64_t unsaved_bytes, saved_ms;
};

/* Opens the file at `index` of stage->needs for writing in the staging directory. */
void stage_file_begin(struct stage_file *file, struct stage *stage, size_t index);
/* Writes a range. Returns false unless it is after the previous range and within the file. */
bool stage_file_write(struct stage_file *file, uint64_t offset, struct slice bytes);
/* Like stage_file_write(), but copies the range from the receiver's old version of the file. */
bool stage_file_keep(struct stage_file *file, uint64_t offset, uint64_t size);
void stage_file_end(struct stage_file *file);
/* Closes an incomplete staged file. A large one is saved, so that the next run can resume it. */
void stage_file_suspend(struct stage_file *file);

#endif
