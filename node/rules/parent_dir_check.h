/* The check of the parent after a create (protocol/directory-rename.md#removed-parents). rmdir
 * seals a directory, lists it, and deletes it if the seal is still there. So a client that has put
 * an entry reads the directory again: without a seal, no rmdir can miss that entry any more.
 *
 * Each client decides for itself how to handle a directory that is gone. */
#ifndef TOYSTORE_RULES_PARENT_DIR_CHECK_H
#define TOYSTORE_RULES_PARENT_DIR_CHECK_H

#include "wire/types.h"

enum parent_verdict {
    PARENT_PRESENT,  /* the directory exists under this name, so the new entry is reachable */
    PARENT_SEALED,   /* rmdir is about to delete the directory, unless its seal is removed */
    PARENT_MOVING,   /* the name has the intent record of a rename; read it again later */
    PARENT_GONE,     /* the name does not exist; the directory may have been renamed */
    PARENT_REPLACED, /* another file has the name; the directory may have been renamed */
    PARENT_UNKNOWN   /* the read of the directory's name has failed */
};

/* Returns what `read`, the result of a get of a directory's name, says about the directory with the
 * FILEID `expected`. If `expected` is NULL, any FILEID will do. */
enum parent_verdict parent_judge(const struct toystore_result *read,
                                 const struct toystore_op *expected);
/* Returns the put that cancels a pending rmdir: it replaces the directory's version `sealed` at
 * `key` by one without rmdir's flag (the seal), and changes nothing else. It borrows from its
 * arguments. */
struct toystore_request parent_unseal_request(struct slice key,
                                              const struct toystore_version *sealed);

#endif
