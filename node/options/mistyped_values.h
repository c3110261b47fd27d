/* Recognizes values of settings that are valid, but probably not what the user meant: a list, a
 * comment, or a ~ that no shell has expanded. Released versions took such values literally, and
 * nodes may depend on that, so callers warn and keep the value. Pure. */
#ifndef TOYSTORE_OPTIONS_MISTYPED_VALUES_H
#define TOYSTORE_OPTIONS_MISTYPED_VALUES_H

#include <stdbool.h>

enum mistyped_kind {
    MISTYPED_NAME,
    MISTYPED_HOST, /* a host name or address, with an optional port */
    MISTYPED_PATH, /* a path on this machine */
    MISTYPED_KEY   /* a path in the store */
};

/* Returns a static text with the cause and the remedy, to be printed after `OPTION "VALUE": `, or
 * NULL if `value` does not look like a mistake. */
const char *mistyped_text(enum mistyped_kind kind, const char *value);

/* Parses on, off, yes, no, true or false, in any case. Returns false for any other word. */
bool switch_word_parse(const char *word, bool *ret_is_on);
bool is_switch_word(const char *word);

#endif
