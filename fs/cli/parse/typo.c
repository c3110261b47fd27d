/* Suggestions by edit distance. An edit inserts, deletes or replaces a letter, or swaps two. */
#include "cli/parse/typo.h"

#include <ctype.h>
#include <strings.h>

enum { WORD_MAX = 24, LONG_WORD = 5 };

static bool same_letter(uint8_t a, uint8_t b)
{
    return tolower(a) == tolower(b);
}

static size_t edit_distance(struct slice a, struct slice b)
{
    size_t edits[WORD_MAX + 1][WORD_MAX + 1] = {{0}};
    for (size_t i = 0; i <= a.size; i++) {
        for (size_t j = 0; j <= b.size; j++) {
            size_t best = i + j;
            if (i > 0 && j > 0)
                best = min_size(min_size(edits[i - 1][j], edits[i][j - 1]) + 1,
                                edits[i - 1][j - 1] + !same_letter(a.data[i - 1], b.data[j - 1]));
            if (i > 1 && j > 1 && same_letter(a.data[i - 1], b.data[j - 2]) &&
                same_letter(a.data[i - 2], b.data[j - 1]))
                best = min_size(best, edits[i - 2][j - 2] + 1);
            edits[i][j] = best;
        }
    }
    return edits[a.size][b.size];
}

void typo_consider(struct typo *typo, const char *candidate, const char *suggestion)
{
    struct slice word = typo->word;
    if (word.size == 0 || word.size > WORD_MAX || strlen(candidate) > WORD_MAX)
        return;
    size_t distance = edit_distance(word, slice_str(candidate));
    if (word.size > 1 && strncasecmp(candidate, (const char *)word.data, word.size) == 0)
        distance = min_size(distance, 1);
    if (distance > (word.size < LONG_WORD ? 1u : 2u) ||
        (typo->count > 0 && distance > typo->distance))
        return;
    if (distance < typo->distance)
        typo->count = 0;
    typo->distance = distance;
    if (typo->count < TYPO_CLOSEST_MAX)
        typo->closest[typo->count++] = suggestion;
}
