/* mood: what one sequence is about: shared by the drawing of steps and that of their arguments. */
#ifndef TOYSTORE_TESTS_COMPARE_MOOD_H
#define TOYSTORE_TESTS_COMPARE_MOOD_H

#include "compare.h"

#define COUNT(array) (sizeof(array) / sizeof *(array))

enum { FILE_NAMES = 6 };

/* What a sequence is about, and what is open by then if all calls succeeded. */
struct mood {
    struct random random;
    const struct wishes *wishes;
    unsigned weights[CALLS]; /* how often each is drawn */
    unsigned processes, users, last_process;
    size_t names;  /* of the files that are used; at most FILE_NAMES */
    bool is_hasty; /* mostly one process, without pauses */
    bool is_large;
    bool seeks_holes; /* all in whole blocks, and no blocks without data: where those count as
                       * holes, and where data ends within a block, is each file system's own */
    struct guess guess;
    unsigned char files[PROCESSES][FILES]; /* OPEN and what else it can */
    unsigned char mappings[PROCESSES][MAPPINGS];
};
enum { OPEN = 1, READABLE = 2, WRITABLE = 4 };

unsigned below(struct mood *mood, size_t bound);
bool one_in(struct mood *mood, unsigned count);
/* All that the text of the step's kind names. false: nothing is open that the call could be about.
 */
bool draw_arguments(struct mood *mood, struct step *step);

#endif
