/* open_files: the workload of files that are deleted while they are open
 * (protocol/open-files.md#garbage). Holders keep a file open on a mount, or download it. Changers
 * unlink, replace and overwrite the same names, through mounts, servers and commands.
 *
 * The oracles:
 *   contents.c   A read returns only bytes that were written to its file.
 *   guarantee.c  An open file stays readable if the guarantee applies, and no deletion waits for
 *                another mount.
 *   leaks.c      In the end, and without a repair, no list and no chunk of a deleted file is left.
 */
#ifndef TOYSTORE_SIM_OPEN_FILES_H
#define TOYSTORE_SIM_OPEN_FILES_H

#include "rules/key.h"
#include "sim/movers.h"
#include "vfs/vfs.h"

enum {
    OPEN_NAMES = 4,
    OPEN_HOLDERS = 8,
    OPEN_CHANGERS = 4,
    OPEN_AIMED_CHANGER = OPEN_CHANGERS - 1, /* it runs only for changer_aim_outage() */
    OPEN_BLOCK_SIZE = 512,
    OPEN_FILE_BLOCKS = 80, /* too large for a file without chunks */
    OPEN_FILE_SIZE = OPEN_FILE_BLOCKS * OPEN_BLOCK_SIZE,
    OPEN_STAMPS_MAX = 4096,
    OPEN_NAME_SIZE = 16
};

#define OPEN_TEMPORARY "new%u" /* the name under which a file is written */

struct open_range {
    unsigned first, count; /* blocks */
};

enum holder_kind { HOLDER_READS, HOLDER_WRITES, HOLDER_DOWNLOADS };

/* What decides whether an open file must stay readable. */
struct guarantee {
    uint64_t asked_us, opened_us; /* the start and the end of the open */
    struct session session;       /* of the mount */
    bool is_sloppy;               /* the open */
    bool is_announced;            /* in time, or before any change of the file */
    bool was_isolated;            /* before that, the mount was paused or cut off */
};

struct holder {
    struct sim *sim;
    struct mover_mount *mount; /* NULL: it rests */
    enum holder_kind kind;
    unsigned name;
    struct op_id file; /* none: it is not open */
    uint64_t handle;   /* on a mount */
    struct vfs *vfs;   /* of a download */
    struct vfs_file *download;
    uint64_t closes_us, call_us;
    struct guarantee guarantee;
    struct open_range range;           /* of the running call */
    uint32_t stamps[OPEN_FILE_BLOCKS]; /* that a read must return; 0: any of the file */
    uint8_t bytes[OPEN_FILE_SIZE];
};

struct changer {
    struct sim *sim;
    struct mover_mount *mount; /* NULL: it rests */
    struct vfs *vfs;           /* of a server's request or a command */
    unsigned name;
    char temporary[OPEN_NAME_SIZE]; /* empty: the file is written in place */
    uint64_t handle;
    uint32_t stamp;
    unsigned runs, written_runs; /* in which it writes the file */
    int error;
    uint64_t deletion_us; /* when the call that may delete a file began; 0: none runs */
};

struct open_files {
    struct holder holders[OPEN_HOLDERS];
    struct changer changers[OPEN_CHANGERS];
    unsigned in_place_names; /* the files of only the first names are changed in place */
    unsigned temporaries;    /* names that were used so far */
    bool has_started;
    bool is_over; /* no mount is started any more */

    /* contents.c */
    struct op_id stamp_files[OPEN_STAMPS_MAX];
    uint32_t stamp_count;

    /* guarantee.c */
    struct map records;   /* FILEID -> struct record_puts */
    uint64_t impaired_us; /* the last time at which a storage node was impaired */
    uint64_t isolated_until_us[NODES_MAX];

    /* leaks.c */
    struct list debts;
    struct map written, excused; /* sets of FILEIDs */
    struct map listed;           /* a set of the names of chunks and pages */
};

static inline struct open_files *open_files_of(const struct sim *sim)
{
    return sim->movers->state;
}

/* ---- workload.c ---- */
/* Returns an op as the key of a map, which is valid until the next call. */
struct slice open_files_key(const struct op_id *id);
const char *open_files_name(unsigned name);
/* Like movers_use_any_mount(), but prefers the nodes without storage. */
struct mover_mount *open_files_use_mount(struct sim *sim);
struct vfs *open_files_new_vfs(struct mover_mount *mount);

/* ---- holder.c, changer.c ---- */
void holder_rest(struct holder *holder);
void changer_rest(struct changer *changer);
/* Starts a job that creates the file of `name`. */
void changer_install(struct changer *changer, struct mover_mount *mount, unsigned name);

/* If the plan has outages of all storage nodes, replaces a file that has just been opened, and then
 * starts one. Chance alone seldom puts an outage between a deletion and an announcement. */
void changer_aim_outage(struct sim *sim, unsigned name);

/* ---- contents.c ---- */
uint32_t contents_new_stamp(struct sim *sim);
/* Returns the bytes that the write `stamp` puts there, which are valid until the next call. */
struct slice contents_of(uint32_t stamp, struct open_range range);
/* Fails the seed unless the holder may read these bytes in its range. */
void contents_check(struct holder *holder, struct slice bytes);

/* ---- guarantee.c ---- */
void guarantee_observe(struct sim *sim); /* every few milliseconds */
void guarantee_on_call(struct mover_mount *mount, const struct mover_outcome *call);
void guarantee_begin(struct holder *holder);
/* A call on the open file has failed. Fails the seed unless that is allowed. */
void guarantee_check_failure(struct holder *holder, int error);
/* A deletion has ended. Fails the seed if it has waited for another mount. */
void guarantee_check_deletion(const struct changer *changer);
void guarantee_free(struct open_files *state);

/* ---- leaks.c ---- */
void leaks_observe(struct sim *sim); /* every few milliseconds */
void leaks_on_call(struct mover_mount *mount, const struct mover_outcome *call);
void leaks_on_end(struct mover_mount *mount);
/* These return NULL, or words that name what is left. */
const char *leaks_find_list(struct sim *sim);
const char *leaks_find_chunk(struct sim *sim); /* when all files are deleted */
void leaks_free(struct open_files *state);

#endif
