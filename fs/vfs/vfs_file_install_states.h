/* The states of vfs_install(); see vfs_file_install.c. */
#ifndef TOYSTORE_FS_VFS_VFS_FILE_INSTALL_STATES_H
#define TOYSTORE_FS_VFS_VFS_FILE_INSTALL_STATES_H

#include "vfs/vfs_file_install_priv.h"

struct install {
    struct vfs_install_call base;
    uint8_t state;
    struct fs *fs;
    struct vfs_file *file;
    int error; /* final result, set on entering the END state */

    /* The remaining fields describe the current try. */
    struct seen target;     /* directory entry that the name has now; kind TOMBSTONE if none */
    struct toystore_op put; /* op id (version) of the entry that this call has put */
    uint64_t record_ns;     /* monotonic time at which storing the file record began */
    /* Target directory or ancestor that was found removed, or NULL; borrowed. */
    struct vfs_node *dead;
    bool is_synced; /* true once the file record and all data that it refers to are durable */
    /* True if the ancestor directories were found to exist durably (vfs_confirm()) while the name
     * had an entry. */
    bool is_confirmed;
};

/*   WALK      resolves the path, as far as its directories exist
 *   MKDIR     creates a missing directory, and continues the walk
 *   READ      reads the entry; if there is one, confirms its directory
 *   DECIDE    checks conditions and quotas, and sets the attributes
 *   RECORD    publishes the file record, and syncs all that it names
 *   PUT       puts the entry over the version that was read
 *   CONFIRM   confirms a further name in the file record, and the directory of a new entry
 *   WITHDRAW  deletes the entry from a directory that was removed
 *   LEAVE     removes the implicit directories below a directory that was removed
 *   PAUSE     waits after a lost race
 *
 * Each state that makes requests may fail, which leads to END, or after -ESTALE to WALK. */
#define STATE(name) INSTALL_##name
#define TO(name)    (1u << INSTALL_##name)
#define FAILS       (TO(WALK) | TO(END))
#define INSTALL_STATES(S)                                                                          \
    S(NEW, NULL, TO(WALK))                                                                         \
    S(WALK, install_walk, TO(READ) | TO(MKDIR) | FAILS)                                            \
    S(MKDIR, install_mkdir, TO(READ) | TO(MKDIR) | TO(PAUSE) | FAILS)                              \
    S(READ, install_read, TO(DECIDE) | TO(LEAVE) | FAILS)                                          \
    S(DECIDE, install_decide, TO(RECORD) | TO(PUT) | TO(PAUSE) | FAILS)                            \
    S(RECORD, install_record, TO(PUT) | FAILS)                                                     \
    S(PUT, install_put, TO(CONFIRM) | TO(PAUSE) | FAILS)                                           \
    S(CONFIRM, install_confirm, TO(WITHDRAW) | FAILS)                                              \
    S(WITHDRAW, install_withdraw, TO(LEAVE) | FAILS)                                               \
    S(LEAVE, install_leave, TO(PAUSE) | TO(END))                                                   \
    S(PAUSE, install_pause, TO(WALK) | TO(END))                                                    \
    S(END, install_reply, 0)
enum { INSTALL_STATES(OPERATION_ENUM) };

static inline struct install *install_of(struct vfs_call *call)
{
    return container_of(call, struct install, base.call);
}

static inline bool target_is_absent(const struct seen *target)
{
    return target->kind == TOYSTORE_TOMBSTONE;
}

/* Returns a directory entry (struct seen) with only the id of the file being installed. The
 * functions of chunks/hard_links.h then read the file's record themselves. */
static inline struct seen install_own_file(const struct install *install)
{
    return (struct seen){.file = vfs_content(install->file)->file};
}

/* ---- vfs_file_install.c ---- */
/* Moves a vfs_install() call to `state`, after checking the transition and the invariant, and runs
 * that state, which may free `install`. */
void install_enter(struct install *install, unsigned state);
/* Ends one try of vfs_install() with 0, a negative errno, or VFS_AGAIN to retry. */
void install_end_try(struct install *install, int outcome);

/* ---- vfs_file_install_put.c ---- */
void install_record(struct install *install);
void install_put(struct install *install);
void install_confirm(struct install *install);
void install_withdraw(struct install *install);

#endif
