/* The state of an overlay: mirror_overlay_open.c builds it, and mirror_overlay_read.c applies it.
 */
#ifndef TOYSTORE_FS_CLIENT_OVERLAY_MIRROR_OVERLAY_PRIV_H
#define TOYSTORE_FS_CLIENT_OVERLAY_MIRROR_OVERLAY_PRIV_H

#include "client/overlay/mirror_overlay.h"

enum redirect_kind {
    REDIRECT_CUT,  /* a mirror target, read from its last completely received snapshot */
    REDIRECT_LIVE, /* a mirror target, read directly because its received snapshot is too new */
    /* A parent of a nested mirror target, missing from the enclosing mirror's snapshot; lists only
     * the redirects below it. */
    REDIRECT_ANCESTOR
};

struct redirect {
    struct redirect *next; /* the next replaced directory, in path order */
    enum redirect_kind kind;
    char *path; /* the replaced directory's path from the root of the store */
    struct reply directory;
    /* The received snapshot from which the directory is read. This field and those below are set
     * only for REDIRECT_CUT. */
    struct received_cut cut;
    struct store_io io;
    bool is_held;
};

struct overlay {
    char *top;
    /* The directories that receive mirrors. Lists no unfinished update of one that is read from its
     * snapshot. */
    struct receivers receivers;
    struct redirect *redirects;
};

/* Like vfs_stat() of `path`, from the store's root, but hides a mirror's partly applied changes.
 * Stores the result in `reply`, which must be zeroed. */
void overlay_stat(struct overlay *overlay, const char *path, struct reply *reply);
/* Returns the directory that readers get in place of `path`, to hide a mirror's partly applied
 * changes; NULL if `path` is read as it is. */
struct redirect *overlay_find_redirect(const struct overlay *overlay, struct slice path);

#endif
