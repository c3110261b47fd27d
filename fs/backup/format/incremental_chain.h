/* Decides whether an archive may be restored next, from its label and from what was restored
 * before.
 *
 * Archives that belong to no chain are admitted. So is a single archive that the user names, unless
 * the target's record shows that it does not continue the last restore there. A blank archive
 * (LABEL_BLANK) is admitted only alone, and never passes a check. A full backup starts a new chain
 * after any archive that is older. */
#ifndef TOYSTORE_FS_BACKUP_FORMAT_INCREMENTAL_CHAIN_H
#define TOYSTORE_FS_BACKUP_FORMAT_INCREMENTAL_CHAIN_H

#include "backup/format/archive_label.h"

/* How far a chain of backups has been restored into a directory. All zeros: unknown. */
struct chain_record {
    uint64_t chain;
    uint64_t number, id; /* number and id of the last completely restored archive; 0: none */
    uint64_t begun_id;   /* id of a later archive whose restore began but did not finish */
};

struct chain_position {
    struct chain_record record;
    const char *file; /* name of the last restored archive, if this command restored it; borrowed */
    int64_t written_us;    /* when the archive `file` was written, from its label */
    bool after_unlabelled; /* true if an archive without a label was restored after `file` */
    bool is_check;         /* true for restore --check, which only verifies the archives */
    bool is_directory;     /* true if the user has named a directory of archives */
    /* True if this restore repeats the archive that the target received last (`record`), so it may
     * begin with an earlier archive. */
    bool replays;
    /* True if the target has files, perhaps from an archive without a label. */
    bool target_has_files;
};

/* Returns true if `link` is a full backup, and this restore's last archive is of another chain. */
bool chain_starts_over(const struct chain_position *position, const struct chain_link *link);
/* Returns true if archive `file` may be restored next after `position`; else prints why not. */
bool chain_admits(const struct chain_position *position, const struct label *label,
                  const char *file);
/* Records in `position` that the restore of an archive begins. Call it before the first change. */
void chain_begin(struct chain_position *position, const struct label *label);
/* Records in `position` that the archive `file` has been restored completely. */
void chain_advance(struct chain_position *position, const struct label *label, const char *file);

/* Returns true if the archives in `files`, which ends with NULL, can be restored in this order.
 * Prints each break in the chain of incremental backups, and sets position->replays. */
bool chain_admits_all(struct chain_position *position, char *const *files);

/* Returns true if the new archive `next` may overwrite `file`. Prints the reason and returns false
 * if its chain of backups may still need that file. */
bool chain_may_replace(const struct chain_link *next, const char *file);
/* Returns true if `file` is an archive of any chain, or a file whose label cannot be read. */
bool chain_may_need(const char *file);

#endif
