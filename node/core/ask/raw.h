/* raw: one request as the raw methods and the simple calls mean it: more than one get or put each.
 * Shared by raw.c (the door, gets, deletes and listings), raw_put.c and raw_file.c. */
#ifndef TOYSTORE_CORE_RAW_H
#define TOYSTORE_CORE_RAW_H

#include "core/ask/ask_priv.h"
#include "rules/parent_dir_check.h"
#include "rules/rename_intent.h"
#include "wire/page_cursor.h"

/* A directory on the way to the key, as the walk saw it. */
struct raw_directory {
    struct raw_directory *parent; /* NULL: it is in the root */
    struct slice key, prefix;
    struct toystore_attributes attributes;
    struct slice extra; /* its extended attributes */
    bool is_new;        /* this put has created or restored it */
};

struct raw {
    struct operation op;
    ask_done_fn *done;
    uint64_t done_handle;
    struct session session;
    struct arena arena;
    struct toystore_request request; /* a copy, in the arena */
    uint64_t deadline_us;
    unsigned tries;
    char message[200];

    /* on the way to the key (path_rpc_resolution.c) */
    struct slice path;               /* as the caller names the key */
    size_t walked;                   /* so many bytes of it have been looked up; 0: it is the key */
    struct slice prefix;             /* below which the next component stands */
    struct slice above;              /* the key of the directory that is looked at, or was last */
    struct raw_directory *directory; /* the deepest one found so far */
    bool made_above;                 /* the put has just created the directory at `above` */
    struct rename_end intent;        /* the intent record at `above` */
    struct op_id void_claim;         /* the last claim that its source did not back */
    struct timer pause;

    /* a put, a delete */
    enum { RAW_ROOT_UNREAD, RAW_ROOT_PLAIN, RAW_ROOT_PASSES_ON } root;
    uint64_t unsure_puts;        /* asks->unsure_puts when the request began */
    enum parent_verdict verdict; /* of the last read of the directory, after the put */
    struct toystore_op location; /* the location record's version when the name was read; or zero */
    struct toystore_op match[VISIBLE_MAX];
    struct op_id doomed; /* the file with a file record that a delete has looked at; or zero */
    struct raw_replaced {
        bool is_known;
        uint64_t bytes, files;
        bool has_other_names;
    } replaced; /* the usage that the request frees (path_rpc_quota_usage.c) */

    /* a get of a file whose content is in chunks */
    struct toystore_version shown; /* the reference; then the file */
    struct file_pieces pieces;
    struct page_cursor *cursor; /* in the arena; NULL once all pages have been read */
    struct slice rows;          /* the extents that are left, of a leaf or else of the record */
    struct slice tops;          /* see file_extent_is_hidden() */
    struct file_extent extent; /* whose chunk is being fetched */
    uint8_t *content;
};

enum {
    RAW_NEW,
    RAW_WALK,   /* the next directory on the way to the key */
    RAW_OTHER,  /* the other end of a rename that is under way */
    RAW_ROOT,   /* reads the root directory, before a put creates a name in it */
    RAW_PAUSE,  /* until it is over */
    RAW_LOOK,   /* a delete looks at what it deletes; an empty listing at its directory */
    RAW_MEASURE, /* reads the size of the file that the request replaces or deletes */
    RAW_DO,     /* the request itself */
    RAW_RECORD, /* the file record of a reference */
    RAW_PIECES, /* the next chunk, or the next page of the extent tree */
    RAW_FILES,  /* handed to the file layer */
    RAW_BEHIND, /* answered; the parent of a new name is looked at once more */
    RAW_HOME,   /* where it is, if it was renamed */
    RAW_CLAIM,  /* writes a new name to the location record, if its last one is taken */
    RAW_REVIVE, /* and made again when it is gone */
    RAW_DONE
};

static inline struct raw *raw_of(struct operation *operation)
{
    return container_of(operation, struct raw, op);
}

struct raw *raw_find(struct core *core, uint64_t handle);
void raw_move(struct core *core, struct raw *raw, unsigned state);
unsigned raw_left_ms(const struct core *core, const struct raw *raw);
/* The one answer. */
void raw_answer(struct core *core, struct raw *raw, const struct toystore_result *result);
void raw_fail(struct core *core, struct raw *raw, enum toystore_status status, const char *message);
/* A directory above the key is in the way: it is named, and `what` says why. */
void raw_fail_above(struct core *core, struct raw *raw, struct slice directory,
                    enum toystore_status status, const char *what);
#define RAW_UNMADE "could not be made: that takes a majority of the directory's own owners"

void raw_walk(struct core *core, struct operation *operation);
void raw_other(struct core *core, struct operation *operation);
void raw_pause(struct core *core, struct operation *operation);
/* Looks up the directories on the way to the key, and goes on with that; a put makes what is
 * missing. False: there are none. */
bool raw_walk_begin(struct core *core, struct raw *raw);
/* Resolves the next component, or starts the request once its key is known. */
void raw_walk_continue(struct core *core, struct raw *raw);
/* What was found is being renamed: it is looked at again, soon. False: it is not. */
bool raw_is_moving(struct core *core, struct raw *raw, const struct toystore_version *version);

/* ---- path_writes_via_fs.c: changes that only the file layer can make. If one of the predicates
 * holds, the request moves to RAW_FILES. ---- */
/* Would a file or directory that the put creates now inherit from its parent? */
bool raw_inherits(const struct raw *raw);
/* Returns true if that depends on the root directory, which RAW_ROOT has not read yet. */
bool raw_needs_root(const struct raw *raw);
void raw_root(struct core *core, struct operation *operation);
/* Was the put refused because the name refers to a file record? */
bool raw_met_record(const struct raw *raw, const struct toystore_result *result);
/* Is the condition about the version of the file record that `found` refers to? */
bool raw_matches_record(const struct raw *raw, const struct toystore_version *found);
void raw_delegate(struct core *core, struct operation *operation);

/* ---- path_rpc_quota_usage.c ---- */
/* Returns true if a put must pass RAW_MEASURE. */
bool raw_needs_measure(const struct core *core, const struct raw *raw);
void raw_measure(struct core *core, struct operation *operation);
void raw_note_replaced(struct raw *raw, const struct toystore_version *version);
/* Account for the result of a put or delete, and for a directory that the walk has created. */
void raw_account(struct core *core, const struct raw *raw, const struct toystore_result *result);
void raw_account_directory(struct core *core, const struct raw *raw);

void raw_behind(struct core *core, struct operation *operation);
void raw_home(struct core *core, struct operation *operation);
void raw_claim(struct core *core, struct operation *operation);
void raw_revive(struct core *core, struct operation *operation);

void raw_record(struct core *core, struct operation *operation);
void raw_pieces(struct core *core, struct operation *operation);

#endif
