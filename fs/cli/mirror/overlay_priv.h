/* The state of an overlay: overlay_open.c builds it, and overlay_read.c applies it. */
#ifndef TOYSTORE_CLI_MIRROR_OVERLAY_PRIV_H
#define TOYSTORE_CLI_MIRROR_OVERLAY_PRIV_H

#include "cli/mirror/overlay.h"

enum graft_kind {
    GRAFT_CUT,    /* a receiver's directory in the snapshot of its cut */
    GRAFT_UNCUT,  /* a receiver's directory itself, because its cut is too new */
    GRAFT_PASSAGE /* a directory that the cut around it lacks; it shows only the grafts below it */
};

struct graft {
    struct graft *next; /* in the order of paths */
    enum graft_kind kind;
    char *path; /* from the root of the store */
    struct reply directory;
    /* Only for GRAFT_CUT: */
    struct received_cut cut;
    struct store_io io;
    bool is_held;
};

struct overlay {
    char *top;
    struct receivers receivers; /* without the applications that a cut hides */
    struct graft *grafts;
};

/* Completes the zeroed `reply` like vfs_stat() of `path`, which starts at the root of the store. */
void overlay_stat(struct overlay *overlay, const char *path, struct reply *reply);
/* Returns the graft at `path`, or NULL. */
struct graft *overlay_find_graft(const struct overlay *overlay, struct slice path);

#endif
