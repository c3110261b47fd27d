/* compare: the same calls in two directories, whose results must be equal. One is a mount under
 * test, the other a plain directory of a kernel file system. A second mount may show the first
 * directory, too: then some of the processes work there, and between.c says which results are
 * promised.
 *
 * steps.c draws a sequence of calls from a seed, with arguments.c, as calls.def has them and
 * guess.c thinks that they succeed. run.c makes them: process.c starts processes for both
 * directories, which make one call at a time (calls.c, calls_names.c); results.c and tree.c say
 * what differs. shrink.c finds the few calls that suffice, print.c shows them, and main.c goes from
 * seed to seed. */
#ifndef TOYSTORE_TESTS_COMPARE_H
#define TOYSTORE_TESTS_COMPARE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/stat.h>
#include <time.h>

enum {
    SIDES = 2,  /* 0 is under test, 1 is the plain directory */
    SECOND = 2, /* the directory of side 0 through a second mount */
    DIRECTORIES = 3,
    PROCESSES = 3, /* on each side */
    USERS = 3,     /* 0 is root */
    FILES = 6,     /* descriptors of one process that steps name */
    MAPPINGS = 3,
    STEPS_MAX = 5000,
    BURST_MAX = 12,      /* steps that one process makes without a pause */
    BYTES_MAX = 2 << 20, /* of one result */
    TEXT_MAX = 400,
    ANSWER_S = 60,        /* no call may take longer */
    STORED_WHOLE = 32768, /* smaller files of a mount have no holes */
    FIRST_USER = 1001,
    COMMON_GROUP = 2000
};

enum call {
#define CALL(name, weight, text) CALL_##name,
#include "calls.def"
#undef CALL
    CALLS
};

struct call_kind {
    const char *name;
    unsigned weight;
    const char *text; /* with an argument behind each $ */
};
extern const struct call_kind call_kinds[CALLS];

/* One call with its arguments; which of them count is said by the text of its kind. */
struct step {
    unsigned number; /* in the sequence as it was drawn, from 1; what it writes says it */
    enum call call;
    bool is_hasty; /* right after the one before, if that is of the same process */
    unsigned process, user;
    unsigned file, new_file, mapping, new_mapping, child;
    const char *name, *other;
    int64_t offset;
    size_t size;
    int flags;
    mode_t mode;
    int owner, group; /* -1: stays */
    struct timespec times[2];
    const char *attribute;
};

/* What a call gave back. */
struct result {
    int64_t value;
    int error;
    bool has_stat;
    struct stat stat;
    uint64_t file;    /* tells files apart, also when an inode's number is used again; 0: none */
    unsigned loosens; /* LOOSE_ bits: what need not be the same of this file from now on */
    size_t size;      /* of bytes: data that was read, or lines of text */
    char bytes[BYTES_MAX];
};

enum { LOOSE_TIMES = 1, LOOSE_BLOCKS = 2 };

struct random {
    uint64_t state;
};
uint64_t random_next(struct random *random);
unsigned random_below(struct random *random, unsigned bound);

struct wishes {
    bool allowed[CALLS];
    bool is_old; /* no directory is renamed, no names change places, no locks: as the seeds in the
                    file were found */
    bool has_users; /* this process may become another user */
    bool has_second;
};

/* ---- steps.c ---- */
/* True: each step is to have a time of its own (run_steps). */
bool steps_draw(uint64_t seed, const struct wishes *wishes, struct step *steps, size_t count);
/* Behind a sequence for two mounts, as far as there is room: the new count. */
size_t steps_read_all(const struct wishes *wishes, struct step *steps, size_t count);

/* ---- guess.c ---- */
enum { GUESSED_NAMES = 10 };
extern const char *const guess_names[GUESSED_NAMES]; /* that files may have */
struct guess {
    enum guessed { NOTHING, A_FILE, A_LINK, A_DIRECTORY } names[GUESSED_NAMES];
};
bool guess_succeeds(struct guess *guess, const struct step *step);
void guess_note(struct guess *guess, const struct step *step);

/* ---- calls.c: in a process of one side, whose working directory is that side's ---- */
struct actor {
    int files[FILES];
    struct mapping {
        char *start;
        size_t size;
        uint64_t file;
        int path; /* the file, not open */
        bool is_shared;
    } mappings[MAPPINGS];
    int pipe[2];
};
void actor_init(struct actor *actor);
/* All but fork and tree, which process.c and tree.c do. */
void call_make(struct actor *actor, const struct step *step, struct result *ret);
/* The bytes that step `number` writes: words that say which step wrote them, and where. */
void fill(char *bytes, size_t size, unsigned number);
/* The same as long as it is one file. `path` relative to `directory`; "": `directory` itself. */
uint64_t file_identity(int directory, const char *path, const struct stat *stat);

/* ---- process.c ---- */
struct cast; /* the processes of both sides */
struct cast *cast_start(const int directories[DIRECTORIES]);
/* Both sides make the steps, all of one process; `ret` are as many results for each side. A fork is
 * alone. false: one of them did not answer, and `ret_why` says so. */
bool cast_steps(struct cast *cast, const struct step *steps, size_t count,
                const struct result *ret[SIDES], char *ret_why);
void cast_end(struct cast *cast);

struct difference {
    char what[80]; /* the same for differences of one kind */
    char text[TEXT_MAX];
};

/* ---- between.c: what two mounts promise each other ---- */
struct between;
bool between_knows(enum call call);
struct between *between_start(const int directories[DIRECTORIES]); /* one at a time */
void between_end(struct between *between);
/* Whether the step gives back and leaves behind the same in any order in which the mounts may have
 * published what came before it. */
bool between_defines(struct between *between, const struct step *step);
/* Until the mount of the step, for a tree both, shows the new files of the other one. */
bool between_wait(struct between *between, const struct step *step, struct difference *ret);
void between_note(struct between *between, const struct step *step, const struct result *plain);
/* All changes of the plain file have been published. */
bool between_settled(const struct between *between, const struct stat *plain);

/* ---- results.c ---- */
/* What was learned of both sides in one sequence: when each step ran, and which files are one. */
struct knowledge {
    struct timespec began[STEPS_MAX], ended[STEPS_MAX];
    size_t steps;
    struct pair {
        uint64_t file[SIDES];
        unsigned loose;
    } pairs[STEPS_MAX];
    size_t pairs_count;
    bool keeps_atime;   /* reading changes no atime on the plain side */
    const char *passes; /* names of fields that are not compared */
    bool ticks;         /* no two steps at the same time of the clock that files are stamped with */
    struct between *between; /* NULL: one mount */
    bool is_tree;            /* all is being compared */
};
/* Whether more is promised of a file than that it is the same one. */
bool is_settled(const struct knowledge *known, const struct stat *plain);
/* false: `ret` says the first difference. `where` names what was asked. */
bool same_stat(struct knowledge *known, const char *where, const struct stat stats[SIDES],
               const uint64_t files[SIDES], struct difference *ret);
bool same_bytes(const char *where, const char *const bytes[SIDES], const size_t sizes[SIDES],
                struct difference *ret);
bool same_result(struct knowledge *known, const struct step *step,
                 const struct result *const results[SIDES], struct difference *ret);
void differ(struct difference *ret, const char *what, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* ---- tree.c ---- */
bool same_tree(struct knowledge *known, const int directories[SIDES], struct difference *ret);
bool tree_remove(int directory, const char *name); /* false: something is left */

/* ---- run.c ---- */
struct place {
    int directories[DIRECTORIES]; /* SECOND: -1 if there is none */
    bool keeps_atime;
    const char *passes;
};
struct run {
    size_t count; /* of the steps that were made; the last one differs */
    bool differs;
    struct difference difference;
    char shown[STEPS_MAX][SIDES][32]; /* what each step gave back, in short */
    bool left_out[STEPS_MAX];         /* by what two mounts promise */
};
void run_steps(const struct place *place, const struct step *steps, size_t count, bool ticks,
               struct run *ret);

/* ---- shrink.c ---- */
/* Removes steps for as long as the same kind of difference is found; `run` is what they showed, and
 * then what the rest shows. Returns how many are left. Some differences are not there each time. */
size_t shrink(const struct place *place, struct step *steps, bool *ticks, struct run *run,
              bool *ret_steady);

/* ---- print.c ---- */
void step_text(const struct step *step, char *text, size_t size);
void result_text(const struct step *step, const struct result *result, char *text, size_t size);
void print_run(const struct step *steps, const struct run *run);

#endif
