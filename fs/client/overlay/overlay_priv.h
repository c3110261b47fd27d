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

/* Completes the zeroed `reply` like vfs_stat() of `path`, which starts at the root of the store. */
void overlay_stat(struct overlay *overlay, const char *path, struct reply *reply);
/* Returns the overlay's replacement for the directory at `path`, or NULL if it has none. */
struct redirect *overlay_find_redirect(const struct overlay *overlay, struct slice path);

#endif
