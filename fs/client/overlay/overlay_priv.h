/* The state of an overlay: overlay_open.c builds it, and overlay_read.c applies it. */
#ifndef TOYSTORE_FS_CLIENT_OVERLAY_OVERLAY_PRIV_H
#define TOYSTORE_FS_CLIENT_OVERLAY_OVERLAY_PRIV_H

#include "client/overlay/overlay.h"

enum redirect_kind {
    REDIRECT_CUT,     /* a receiver's directory in the snapshot of its cut */
    REDIRECT_LIVE,    /* a receiver's directory itself, because its cut is too new */
    REDIRECT_ANCESTOR /* missing from the cut around it; shows only the redirects below it */
};

struct redirect {
    struct redirect *next; /* in the order of paths */
    enum redirect_kind kind;
    char *path; /* from the root of the store */
    struct reply directory;
    /* Only for REDIRECT_CUT: */
    struct received_cut cut;
    struct store_io io;
    bool is_held;
};

struct overlay {
    char *top;
    struct receivers receivers; /* without the applications that a cut hides */
    struct redirect *redirects;
};

/* Like vfs_stat() of `path`, from the store's root, but hides a mirror's partly applied changes.
 * Stores the result in `reply`, which must be zeroed. */
void overlay_stat(struct overlay *overlay, const char *path, struct reply *reply);
/* Returns the directory that readers get in place of `path`, to hide a mirror's partly applied
 * changes; NULL if `path` is read as it is. */
struct redirect *overlay_find_redirect(const struct overlay *overlay, struct slice path);

#endif
