/* What `toystore locks` learns about the locks of a cluster, in three steps.
 *
 * 1. The lock records say which sessions have locks on which files (records.c).
 * 2. The mounts with those sessions add the locks under their delegations, and the names under
 *    which they know the files (holders.c).
 * 3. Those names are checked against the store, and turned into paths (paths.c).
 *
 * With --open, the first step instead finds the garbage that open files keep (kept.c), and the
 * others add the mounts and the paths.
 *
 * No step changes a lock or recalls its delegation. A step that leaves something unknown calls
 * survey_note_gap(), and the others work with the rest. */
#ifndef TOYSTORE_CLI_LOCKS_SURVEY_H
#define TOYSTORE_CLI_LOCKS_SURVEY_H

#include "base/map.h"
#include "client/health/roster.h"
#include "client/files/store_io.h"
#include "fs/core/locks/table.h"
#include "rules/key.h"
#include "wire/messages.h"
#include "fs/core/store/report_decode.h"

/* What the child process that has asked a mount sends to the command. */
#define FIELDS_holder_answer(F) F(OPTIONAL, BYTES, mount) F(REQUIRED, locked_file_info_list, files)
REPORT_DECLARE(holder_answer)

struct holder {
    const struct roster_member *member;
    enum {
        HOLDER_UNASKED,
        HOLDER_SILENT,
        HOLDER_ANSWERED, /* but without a list of its locks */
        HOLDER_LISTED
    } state;
    struct holder_answer *answer; /* may be NULL */
    char *failure;                /* why it has not listed its locks */
    bool is_gap_noted;
};

struct lock_row {
    enum lock_entry_type what;
    struct lock lock;
    struct holder *holder; /* NULL: unknown */
};

struct locked_file {
    char id[OP_TEXT_SIZE + 1];
    struct toystore_op file;
    bool has_record;                     /* `record` was read */
    struct lock_record record;           /* the entries that have no row yet */
    const struct locked_file_info *hint; /* a mount's report of it; may be NULL */
    struct lock_row *rows;
    size_t row_count;
    enum {
        PLACE_UNKNOWN,
        PLACE_FOUND,    /* at `path` */
        PLACE_UNLINKED, /* `path` is its last one, or NULL */
        PLACE_OUTSIDE   /* it has no name below the directory that was asked for */
    } place;
    char *path;
};

/* The garbage of one file that one session keeps. */
struct kept_file {
    struct toystore_op file;
    struct session session;
    uint64_t bytes;
    const char *key;       /* of its last name, or "" */
    struct holder *holder; /* NULL: unknown */
    const char *path;      /* its current or last one; NULL: unknown */
    struct optional_bool is_unlinked;
};

struct lock_survey {
    struct store_client *client;
    struct store_io io;
    char only[OP_TEXT_SIZE + 1]; /* the one file that was asked for, or "" */
    bool has_all_records;
    struct map files; /* by id */
    struct map kept;  /* struct kept_file, by session and file */
    struct roster roster;
    struct holder *holders; /* in the order of the roster */
    struct map directories; /* the mounts' reports of directories, by key prefix */
    struct text_list gaps;  /* sentences */
    struct arena arena;     /* of the gaps, the kept files and the listing */
};

/* ---- survey.c ---- */
__attribute__((format(printf, 2, 3))) void survey_note_gap(struct lock_survey *survey,
                                                           const char *format, ...);
bool survey_parse_id(struct slice id, struct toystore_op *ret);
void survey_format_id(const struct toystore_op *file, char ret[OP_TEXT_SIZE + 1]);
/* Finds or adds the lock listing's entry for the FILEID `id`, given as text. Returns NULL if `id`
 * is not a file's, or if survey->only restricts the listing to another file. */
struct locked_file *survey_file(struct lock_survey *survey, struct slice id);
void survey_free(struct lock_survey *survey);

/* ---- the steps ---- */
void survey_read_records(struct lock_survey *survey);
void survey_ask_holders(struct lock_survey *survey);
/* Finds the locked files' paths. `top` is the user's directory without symbolic links, or NULL. */
void survey_find_paths(struct lock_survey *survey, const char *top);

/* ---- the steps with --open ---- */
void survey_read_kept(struct lock_survey *survey);
/* Adds the item's bytes for each session that keeps it, according to the last census. */
void survey_add_kept(struct lock_survey *survey, const struct garbage_item *item);
void survey_ask_keepers(struct lock_survey *survey);
/* `top` is the path that the user has named, or "". */
void survey_find_kept_paths(struct lock_survey *survey, const char *top);

#endif
