/* state: all that a mount's worker passes to the next one in a handover. It is written once, when
 * the mount is quiescent, into a sealed memory file.
 *
 *     "toystore handover\n"   u32 format   u64 checksum of the rest   one group (state_io.h)
 *
 * A release must read the format of the release before it; tests/format-handover/ has a state of
 * each. The kernel keeps the features of the first reply to INIT, so a release that negotiates
 * others must go by `init_reply` after a handover. */
#ifndef TOYSTORE_FS_MOUNT_HANDOVER_STATE_H
#define TOYSTORE_FS_MOUNT_HANDOVER_STATE_H

#include "fs/core/store/state_io.h"

enum { HANDOVER_FORMAT = 1 };

/* How the mount was started, beside its arguments. The strings are owned. */
struct handover_launch {
    char *executable; /* the absolute path, with its symbolic links */
    char *directory;  /* the working directory; NULL: unknown */
    char *config;     /* the text of --config; NULL: none */
    char *mountpoint;
    char *data; /* NULL: a client */
};

/* The mount's node. */
struct handover_member {
    uint64_t id, incarnation;
    struct toystore_op session;
    struct slice cluster;
    unsigned protocol; /* the highest version that the old worker supports */
    unsigned rpc_port, gossip_port;
    char *seeds[TOYSTORE_SEEDS_MAX]; /* owned: other storage nodes that are alive */
    size_t seed_count;
    bool has_lost; /* the mount has lost data, which its exit status must show */
    bool is_clean; /* the session needs no sweep (core/retire/clean_end.h) */
};

/* The FUSE session. Numbers in arrays have the machine's byte order. */
struct handover_session {
    struct slice init_request, init_reply;
    uint32_t generation;
    unsigned device;
    uint64_t asker;                      /* the `unique` of the handover ioctl */
    struct slice parked;                 /* unanswered lock requests, as the kernel has sent them */
    struct slice inode_numbers, offsets; /* the arrays of -o inode32 */
    struct slice files;                  /* fs_handover_state() */
    struct slice views;                  /* snapshot_fs_state() */
    struct slice watches;                /* notify_save() */
    uint64_t top; /* the node in `files` or `views` to which the mount is confined; 0: none */
};

struct handover_state {
    struct handover_launch launch;
    struct handover_member member;
    struct handover_session session;
    bool has_marker, has_namespace; /* their descriptors follow that of the FUSE device */
    bool has_oom_score;
    int oom_score; /* of the old worker */
};

void handover_state_encode(struct handover_state *state, struct buf *out);
/* Decodes `bytes` into a zeroed state, whose slices borrow from them. Returns 0, -EPROTO for an
 * unknown format, or -EBADMSG. The state must be freed in any case. */
int handover_state_decode(struct slice bytes, struct handover_state *ret);
void handover_state_free(struct handover_state *state);

/* Returns a sealed memory file with `bytes`, or a negative errno. */
int handover_file_new(struct slice bytes);

#endif
