/* Finds the valid words that a mistyped word is closest to. Pure. */
#ifndef TOYSTORE_CLI_PARSE_TYPO_H
#define TOYSTORE_CLI_PARSE_TYPO_H

#include "base/base.h"

enum { TYPO_CLOSEST_MAX = 3 };

/* The search for suggestions for a mistyped word. To start, set `word` and zero the rest. */
struct typo {
    struct slice word;
    const char *closest[TYPO_CLOSEST_MAX]; /* the best suggestions so far, all equally close */
    size_t count, distance;
};

/* Compares the mistyped word with `candidate`, and records `suggestion` (borrowed) if it is close
 * and no earlier candidate was closer. Close means a prefix, or one edit away; two for words of
 * five letters or more. Case is ignored. */
void typo_consider(struct typo *typo, const char *candidate, const char *suggestion);

#endif
