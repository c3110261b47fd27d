/* disk_check: looks at the directory of a disk, and makes a new disk this node's. It blocks, and
 * any thread may call it. A directory without a DISK file is never written to, unless the caller or
 * the administrator has said that it is a new disk. */
#ifndef TOYSTORE_IO_DISKS_DISK_CHECK_H
#define TOYSTORE_IO_DISKS_DISK_CHECK_H

#include "io/disks/bodies.h"
#include "io/disks/pack_file.h"

#define SERIAL_FILE "SERIAL" /* see packs_serial.c */

enum check_purpose {
    CHECK_START,  /* a disk that is not in use; may create a fresh directory, but writes no file */
    CHECK_RETURN, /* a disk that is not in use; may make a new disk this node's */
    CHECK_RENEW,  /* like CHECK_RETURN, but only if the file NEW exists */
    CHECK_ONLINE, /* a disk that is in use: is it still there? */
    CHECK_SUSPECT /* the same, and does it take a write? */
};

enum check_result {
    CHECKED_OURS,
    CHECKED_NEW,       /* empty, and not this node's yet */
    CHECKED_UNMOUNTED, /* no DISK file, and not declared new */
    CHECKED_FOREIGN,   /* another node's */
    CHECKED_OCCUPIED,  /* no DISK file, and other files */
    CHECKED_CORRUPT,   /* its DISK file cannot be decoded */
    CHECKED_TOO_NEW,
    CHECKED_LOCKED,
    CHECKED_UNREADABLE, /* see `error` */
    CHECKED_UNWRITABLE, /* see `error` */
};

struct disk_check {
    char *path;
    enum check_purpose purpose;
    bool is_data;            /* the data directory, which has no DISK file */
    bool is_fresh;           /* an empty directory is a new disk */
    bool is_failing;         /* the test of a write includes a write_trial() */
    struct disk_label label; /* for a new disk */
    struct mount_notes mounts;

    enum check_result result;
    int error;
    int fd; /* of the directory, locked, for CHECKED_OURS of a disk that is not in use; else -1 */
    struct disk_label found;
    uint64_t serial; /* of a disk that is not in use; 0: its file is missing or unreadable */
    bool has_packs;  /* such a disk has the directory PACKS */
    bool renewed;    /* it had the file NEW */
    bool can_read_cached, cannot_punch;
    bool frees_whole_extents; /* it is Btrfs; see pack_end_extent() */
    bool has_tried;           /* a trial write, whose result is `trial_status` */
    int trial_status;
    uint64_t device, inode; /* `device` is equal for directories that share their space */
    struct disk_space space;
};

void disk_check(struct disk_check *check);

#endif
