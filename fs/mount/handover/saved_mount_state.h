/* saved_mount_state: all that a mount's worker passes to the next one in a handover. It is written
 * once, when the mount is quiescent, into a sealed memory file.
 *
 *     "toystore handover\n"   u32 format   u64 checksum of the rest
 *     one group (store/mount_handover_encoding.h)
 *
 * A release must read the format of the release before it; tests/format-handover/ has a state of
 * each. The kernel keeps the features of the first reply to INIT, so a release that negotiates
 * others must go by `init_reply` after a handover. */
#ifndef TOYSTORE_FS_MOUNT_HANDOVER_SAVED_MOUNT_STATE_H
#define TOYSTORE_FS_MOUNT_HANDOVER_SAVED_MOUNT_STATE_H

#include "fs/core/store/mount_handover_encoding.h"

enum { HANDOVER_FORMAT = 1 };

/* How the mount was started, beside its arguments. The strings are owned. */
struct handover_launch {
    char *executable; /* absolute path of the program, with symbolic links unresolved */
    char *directory;  /* the working directory at the mount's start; NULL: unknown */
    char *config;     /* the contents of the --config file; NULL: none */
    char *mountpoint;
    char *data; /* the data directory; NULL if the mount is a client that stores no data */
};

/* The cluster identity of the mount's node, which the next process takes over. */
struct handover_member {
    uint64_t id, incarnation;
    struct toystore_op session;
    struct slice cluster;
    unsigned protocol; /* the highest protocol version that the previous process supports */
    unsigned rpc_port, gossip_port;
    /* Addresses of other live storage nodes; the struct owns the strings. */
    char *seeds[TOYSTORE_SEEDS_MAX];
    size_t seed_count;
    bool has_lost; /* true if the mount has lost data, which its exit status must show */
    /* True if the previous process's cluster session is known to leave no orphaned chunks, so that
     * none need be searched for (core/retire/clean_session_end.h). */
    bool is_clean;
};

/* The FUSE session. Numbers in arrays have the machine's byte order. */
struct handover_session {
    struct slice init_request, init_reply;
    uint32_t generation;
    unsigned device;
    /* FUSE request ID (`unique`) of the ioctl that asked to move the mount to a new process. */
    uint64_t asker;
    struct slice parked; /* unanswered lock requests, as the kernel has sent them */
    /* The 32-bit mappings of inode numbers and directory offsets, for -o inode32. */
    struct slice inode_numbers, offsets;
    struct slice files;   /* the live file system's state, encoded by fs_handover_state() */
    struct slice views;   /* the mounted snapshots' state, encoded by snapshot_fs_state() */
    struct slice watches; /* the state of inotify and fanotify watches, encoded by notify_save() */
    /* Node id, in `files` or `views`, of the exported directory (--root with -o export), outside
     * which requests are refused; 0: none. */
    uint64_t top;
};

struct handover_state {
    struct handover_launch launch;
    struct handover_member member;
    struct handover_session session;
    /* Which descriptors are passed to the next process after the FUSE device's: the file that the
     * remount service watches (`has_marker`), and the mount namespace (`has_namespace`). */
    bool has_marker, has_namespace;
    bool has_oom_score;
    int oom_score; /* the previous process's oom_score_adj */
};

void handover_state_encode(struct handover_state *state, struct buf *out);
/* Decodes `bytes` into a zeroed state, whose slices borrow from them. Returns 0, -EPROTO for an
 * unknown format, or -EBADMSG. The state must be freed in any case. */
int handover_state_decode(struct slice bytes, struct handover_state *ret);
void handover_state_free(struct handover_state *state);

/* Returns the descriptor of a sealed memfd that contains `bytes`, or a negative errno. */
int handover_file_new(struct slice bytes);

#endif
