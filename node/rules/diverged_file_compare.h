/* diverged_file_compare: compares two versions of one file from the two histories of a fork
 * (protocol/forks.md#modes-and-owners). Both are inline files, or both are file records. Their
 * common ancestor is not known, so the rules use only the contents, the content versions and the
 * mtimes. */
#ifndef TOYSTORE_RULES_DIVERGED_FILE_COMPARE_H
#define TOYSTORE_RULES_DIVERGED_FILE_COMPARE_H

#include "wire/types.h"

/* Returns true if `one` has every write of `other`: the same contents, or those and an append.
 * Equal bytes that are stored in different ways count as different. */
bool fork_file_includes(const struct version *one, const struct version *other);

/* Returns true if `one` was written, and `other` seems to have had only a later change of its
 * attributes or names. This is never true in both directions. */
bool fork_file_has_last_write(const struct version *one, const struct version *other);

/* Which of two diverged versions of a file or directory supplies the permissions after a merge: the
 * mode, the owner, and a directory's extended attributes. */
enum fork_access {
    ACCESS_OF_WINNER, /* keep the winning version's permissions; also if both are equal */
    ACCESS_OF_LOSER,  /* the loser had a chmod or chown, and the winner has the last write */
    ACCESS_UNKNOWN    /* the permissions may have changed in both versions */
};

enum fork_access fork_file_access(const struct version *winner, const struct version *loser);
/* Returns true if the mode and owner are equal. */
bool fork_file_has_same_mode(const struct toystore_attributes *a,
                             const struct toystore_attributes *b);

#endif
