/* disk_check: examines the directory of a disk, and claims a new disk for this node. It blocks, and
 * any thread may call it. A directory without a DISK file is never written to, unless the caller or
 * the administrator has said that it is a new disk. */
#ifndef TOYSTORE_IO_DISKS_DISK_CHECK_H
#define TOYSTORE_IO_DISKS_DISK_CHECK_H

#include "io/disks/body_store_backend.h"
#include "io/disks/pack_file.h"

#define SERIAL_FILE                                                                                \
    "SERIAL" /* reveals an index older than the disk; see packs_rollback_counter.c */

enum check_purpose {
    /* First check of an offline disk; may create a new directory, but writes no file. */
    CHECK_START,
    CHECK_RETURN, /* check of an offline disk; may claim a new disk for this node */
    CHECK_RENEW,  /* like CHECK_RETURN, but only if the directory has a file named NEW */
    CHECK_ONLINE, /* checks that a disk in use is still present */
    CHECK_SUSPECT /* checks that a disk in use is still present, and accepts a write */
};

enum check_result {
    CHECKED_OURS,
    CHECKED_NEW,       /* the directory is empty, and this node has not claimed it yet */
    CHECKED_UNMOUNTED, /* the directory has no DISK file, and is not declared new */
    CHECKED_FOREIGN,   /* the disk belongs to another node */
    CHECKED_OCCUPIED,  /* the directory has other files, but no DISK file */
    CHECKED_CORRUPT,   /* the DISK file cannot be decoded */
    CHECKED_TOO_NEW,
    CHECKED_LOCKED,
    CHECKED_UNREADABLE, /* reading failed; disk_check.error has the cause */
    CHECKED_UNWRITABLE, /* writing failed; disk_check.error has the cause */
};

struct disk_check {
    char *path;
    enum check_purpose purpose;
    bool is_data;  /* true for the data directory, which has no DISK file */
    bool is_fresh; /* true if an empty directory may be claimed as a new disk */
    /* True if the disk is failing, so a write test includes write_trial(). */
    bool is_failing;
    struct disk_label label; /* content of the DISK file to write if the disk is new */
    struct mount_notes mounts;

    enum check_result result;
    int error;
    /* Locked descriptor of the directory, if an offline disk was CHECKED_OURS; otherwise -1. */
    int fd;
    struct disk_label found;
    uint64_t serial; /* commit counter in an offline disk's SERIAL file; 0: missing or unreadable */
    bool has_packs;  /* true if the offline disk has a directory of pack files */
    bool renewed;    /* true if the directory had a file named NEW, which declares a new disk */
    bool can_read_cached, cannot_punch;
    /* True on Btrfs, which frees only whole extents; see pack_end_extent(). */
    bool frees_whole_extents;
    bool has_tried; /* true if a trial write was made; `trial_status` is its result */
    int trial_status;
    /* The directory's device and inode; `device` is equal for directories that share their
     * space. */
    uint64_t device, inode;
    struct disk_space space;
};

void disk_check(struct disk_check *check);

#endif
