/* Decides whether an archive may be restored next, from its label and from what was restored
 * before.
 *
 * Archives that belong to no chain are admitted. So is a single archive that the user names, unless
 * the target's record shows that it does not continue the last restore there. A blank archive
 * (LABEL_BLANK) is admitted only alone, and never passes a check. A full backup starts a new chain
 * after any archive that is older. */
#ifndef TOYSTORE_FS_BACKUP_CHAIN_H
#define TOYSTORE_FS_BACKUP_CHAIN_H

#include "backup/format/label.h"

/* How far a chain of backups has been restored into a directory. All zeros: unknown. */
struct chain_record {
    uint64_t chain;
    uint64_t number, id; /* the last archive that was restored completely; 0: none */
    uint64_t begun_id;   /* a later one that was not */
};

struct chain_position {
    struct chain_record record;
    const char *file;      /* of record.id, if this command has restored it; borrowed */
    int64_t written_us;    /* of `file`; see struct label */
    bool after_unlabelled; /* an archive without a label has come since `file` */
    bool is_check;         /* restore --check */
    bool is_directory;     /* the user has named a directory of archives */
    bool replays;          /* and it has the record's archive, so earlier ones do no harm */
    bool target_has_files; /* which an archive without a label may have restored */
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
 * Prints each gap in the chain, and sets position->replays. */
bool chain_admits_all(struct chain_position *position, char *const *files);

/* Returns true if the new archive `next` may overwrite `file`. Prints the reason and returns false
 * if its chain of backups may still need that file. */
bool chain_may_replace(const struct chain_link *next, const char *file);
/* Returns true if `file` is an archive of any chain, or a file whose label cannot be read. */
bool chain_may_need(const char *file);

#endif
