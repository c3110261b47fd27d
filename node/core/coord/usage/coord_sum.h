/* coord_sum: the state of one directory usage count. It is shared by coord_sum.c (member selection
 * and the result), coord_sum_walk.c (directories), coord_sum_lookup.c (entries that need a get) and
 * coord_sum_files.c (files with a file record). */
#ifndef TOYSTORE_CORE_COORD_USAGE_COORD_SUM_H
#define TOYSTORE_CORE_COORD_USAGE_COORD_SUM_H

#include "core/coord/coord_priv.h"

enum {
    SUMS_MAX = 64,                   /* concurrent counts */
    SUM_PREFIXES_MAX = 1000,         /* directories in one request */
    SUM_PREFIX_BYTES_MAX = 1 << 20,  /* bytes of their prefixes */
    SUM_FILES_MAX = 4096,            /* files in one request */
    SUM_CALLS_MAX = 8,               /* pending requests per member */
    SUM_LOOKUPS_MAX = 64,            /* concurrent gets */
    SUM_BUCKETS = 1024,              /* buckets of files */
    SUM_LINES_MAX = 8192,            /* subdirectories in a result */
    SUM_DIRECTORIES_MAX = 32 << 20,  /* directories in one tree */
    SUM_RECORDS_MAX = 256 << 20,     /* files with a file record in one tree */
    SUM_TIMEOUT_MS = 10000,          /* for one request */
    SUM_DEADLINE_MS = 10 * 60 * 1000 /* default for the whole count */
};

struct sum_file {
    struct op_id file;
    uint64_t cookie; /* the position of its file record in the listing index */
    uint32_t line;
    uint64_t twin; /* rules/annex.h; 0: none */
};

/* A file that counts only if no other has its twin number. */
struct sum_twin {
    uint64_t number, bytes;
    uint32_t line;
};

/* A member that counts for a subset of the partitions. */
struct sum_member {
    node_id id;
    struct blob *partitions; /* a bitmap */
    struct sum_file *files;  /* files to request from it, in index order */
    size_t file_count, file_capacity, file_asked;
};

/* A directory to read, and the result line to which it contributes. */
struct sum_place {
    struct slice prefix; /* in the arena */
    uint32_t line;
    bool is_annex; /* its subdirectories are annexes too, and do not count as directories */
};

/* A result line: one subdirectory with everything below it. Line 0 covers the other entries. */
struct sum_line {
    struct slice name;
    uint64_t bytes, files, directories;
};

/* A bucket of files that are close together in the index. */
struct sum_bucket {
    struct sum_file *files;
    size_t count, capacity;
};

/* A request to one member, for the range [at, to) of the directories or of the member's files. */
struct sum_call {
    bool open;
    size_t member, at, to;
    uint64_t after;
    struct blob *after_name;
};

struct coord_sum {
    struct operation op;
    ask_done_fn *done;
    uint64_t done_handle;
    struct blob *key;
    size_t limit;
    uint32_t attempt;
    uint64_t deadline_us;
    struct timer timer, deadline;

    struct sum_member *members;
    size_t member_count;

    struct arena arena;
    struct map visited; /* prefixes */
    struct sum_place *places;
    size_t place_count, place_capacity, place_asked;
    struct sum_line *lines;
    size_t line_count, line_capacity;
    struct sum_call *questions;
    size_t question_count, open;

    struct sum_place *looks; /* keys of the entries that need a get */
    size_t look_count, look_capacity, look_asked, looks_open;

    struct sum_bucket drawers[SUM_BUCKETS];
    size_t drawer, record_count; /* drawer: the next bucket to distribute */
    struct sum_twin *twins;
    size_t twin_count, twin_capacity;
};

enum { SUM_NEW, SUM_WHO, SUM_WALK, SUM_FILES, SUM_PAUSE, SUM_DONE };

static inline struct coord_sum *sum_of(struct operation *operation)
{
    return container_of(operation, struct coord_sum, op);
}

/* ---- coord_sum.c ---- */
void sum_move(struct core *core, struct coord_sum *sum, unsigned state);
/* sum_fail() ends the count with an error. sum_retry() restarts it after a pause. */
void sum_fail(struct core *core, struct coord_sum *sum, enum toystore_status status,
              const char *message);
void sum_retry(struct core *core, struct coord_sum *sum);
/* Claims and returns a free slot for a request to a member, or returns NULL if all are in use. */
struct sum_call *sum_call_new(struct coord_sum *sum);
void sum_call_end(struct coord_sum *sum, struct sum_call *question);
/* sum_index() returns the RPC index that identifies a request. sum_find_request() maps it back to
 * the count and the request, or returns NULL if the reply belongs to an earlier attempt or state.
 */
uint64_t sum_index(const struct coord_sum *sum, const struct sum_call *question);
struct coord_sum *sum_find_request(struct core *core, uint64_t handle, uint64_t index,
                                   unsigned state, struct sum_call **ret_question);
/* Handles a failed request: adopts the member's view if the reply was STALE, and restarts the
 * count. */
void sum_handle_failure(struct core *core, struct coord_sum *sum, const struct rpc_answer *answer,
                        uint32_t status, uint32_t oldest, uint32_t newest);
/* Appends a zeroed item of `size` bytes to a growable array, and returns the array. */
void *sum_array_append(void *items, size_t *count, size_t *capacity, size_t size);

/* ---- coord_sum_walk.c ---- */
void sum_walk(struct core *core, struct operation *operation);
void sum_walk_continue(struct core *core, struct coord_sum *sum);
/* Queues the directory with this prefix for reading, unless it was seen before, and counts it in
 * `line`. If `line` is 0, the directory gets a new line called `name`. */
void sum_directory_add(struct coord_sum *sum, struct slice prefix, uint32_t line,
                       struct slice name);
void sum_record_add(struct coord_sum *sum, const struct op_id *file, uint32_t line, uint64_t twin);

/* ---- coord_sum_lookup.c ---- */
extern const size_t sum_lookup_size;
void sum_lookups_free(struct coord *coord);
void sum_lookup_add(struct coord_sum *sum, struct slice prefix, struct slice name, uint32_t line);
void sum_lookups_continue(struct core *core, struct coord_sum *sum);

/* ---- coord_sum_files.c ---- */
void sum_files(struct core *core, struct operation *operation);

#endif
