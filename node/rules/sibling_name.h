/* sibling_name: the name NAME.conflict-TAG, by which users reach a conflicting version (sibling)
 * that NAME does not show. */
#ifndef TOYSTORE_RULES_SIBLING_NAME_H
#define TOYSTORE_RULES_SIBLING_NAME_H

#include "base/base.h"

#define SIBLING_MARK ".conflict-"

enum { SIBLING_TAG_SIZE = 48, SIBLING_SUFFIX_SIZE = sizeof SIBLING_MARK + SIBLING_TAG_SIZE };

/* Formats the TAG of NAME.conflict-TAG from the time and the node of the version's put. */
void sibling_name_tag(char ret[SIBLING_TAG_SIZE], uint64_t time_us, uint64_t node);
/* Formats ".conflict-TAG" from the time and the node of the version's put. */
void sibling_name_suffix(char ret[SIBLING_SUFFIX_SIZE], uint64_t time_us, uint64_t node);

#endif
