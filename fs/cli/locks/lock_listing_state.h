/* Collects the file locks of a cluster for `toystore locks`, in three steps.
 *
 * 1. The lock records say which sessions have locks on which files (lock_record_reader.c).
 * 2. The mounts with those sessions add the locks under their delegations, and the names under
 *    which they know the files (holders.c).
 * 3. Those names are checked against the store, and turned into paths (locked_file_paths.c).
 *
 * With --open, the first step instead finds the garbage that open files keep
 * (open_deleted_files.c), and the others add the mounts and the paths.
 *
 * No step changes a lock or recalls its delegation. A step that leaves something unknown calls
 * survey_note_gap(), and the others work with the rest. */
#ifndef TOYSTORE_FS_CLI_LOCKS_LOCK_LISTING_STATE_H
#define TOYSTORE_FS_CLI_LOCKS_LOCK_LISTING_STATE_H

#include "base/map.h"
#include "client/health/member_list.h"
#include "client/files/blocking_store_io.h"
#include "fs/core/locks/table.h"
#include "rules/key.h"
#include "wire/messages.h"
#include "fs/core/store/json_report_decode.h"

/* A mount's list of its locked files, as the child process that queried the mount passes it on. */
#define FIELDS_holder_answer(F) F(OPTIONAL, BYTES, mount) F(REQUIRED, locked_file_info_list, files)
REPORT_DECLARE(holder_answer)

struct holder {
    const struct roster_member *member;
    enum {
        HOLDER_UNASKED,
        HOLDER_SILENT,
        HOLDER_ANSWERED, /* the mount has answered, but without a list of its locks */
        HOLDER_LISTED
    } state;
    /* The mount's reply; NULL if it was not asked or did not answer. */
    struct holder_answer *answer;
    char *failure; /* why the mount has not listed its locks */
    bool is_gap_noted;
};

struct lock_row {
    enum lock_entry_type what;
    struct lock lock;
    struct holder *holder; /* the mount that holds or awaits the lock; NULL if unknown */
};

struct locked_file {
    char id[OP_TEXT_SIZE + 1];
    struct toystore_op file;
    bool has_record; /* true if the file's lock record was read into `record` */
    /* The entries of the file's lock record that have not been turned into output `rows` yet. */
    struct lock_record record;
    /* A mount's report of the file, which helps to find its path; or NULL. */
    const struct locked_file_info *hint;
    struct lock_row *rows;
    size_t row_count;
    enum {
        PLACE_UNKNOWN,
        PLACE_FOUND,    /* the file is at `path` */
        PLACE_UNLINKED, /* the file is deleted; `path` is its last path, or NULL */
        PLACE_OUTSIDE   /* the file has no name below the directory that the user named */
    } place;
    char *path;
};

/* The deleted or replaced data of one file that stays on disk because one session has it open. */
struct kept_file {
    struct toystore_op file;
    struct session session;
    uint64_t bytes;
    const char *key;       /* store key of the file's last name, or "" */
    struct holder *holder; /* the mount that has the file open; NULL if unknown */
    const char *path;      /* the file's current or last path; NULL if unknown */
    struct optional_bool is_unlinked;
};

struct lock_survey {
    struct store_client *client;
    struct store_io io;
    char only[OP_TEXT_SIZE + 1]; /* id of the only file to list, or "" to list all */
    bool has_all_records;
    struct map files; /* file id -> struct locked_file */
    struct map kept;  /* session and file -> struct kept_file: deleted data that open files keep */
    struct roster roster;
    struct holder *holders; /* one for each member of `roster`, in the same order */
    /* Key prefix -> a mount's report of that directory, used to find paths. */
    struct map directories;
    struct text_list gaps; /* messages for the user about information that could not be collected */
    /* Owns the messages in `gaps`, the items of `kept`, and the printed listing. */
    struct arena arena;
};

/* ---- lock_listing_state.c ---- */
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
/* Finds the locked files' paths. `top` is the directory that the user named, without symbolic
 * links, or NULL. */
void survey_find_paths(struct lock_survey *survey, const char *top);

/* ---- the steps with --open ---- */
void survey_read_kept(struct lock_survey *survey);
/* Adds the size of a deleted file's data (`item`) to survey->kept, for each session that had the
 * file open when garbage_read_census() last read the open files. */
void survey_add_kept(struct lock_survey *survey, const struct garbage_item *item);
void survey_ask_keepers(struct lock_survey *survey);
/* Finds the paths of the open files in survey->kept. `top` is the path that the user named, or
 * "". */
void survey_find_kept_paths(struct lock_survey *survey, const char *top);

#endif
