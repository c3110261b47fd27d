/* The check of the parent after a create (PROTOCOL 11). rmdir seals a directory, lists it, and
 * deletes it if the seal is still there. So a client that has put an entry reads the directory
 * again: without a seal, no rmdir can miss that entry any more.
 *
 * What a client does about a directory that is gone is its own decision. */
#ifndef TOYSTORE_RULES_PARENT_H
#define TOYSTORE_RULES_PARENT_H

#include "wire/types.h"

enum parent_verdict {
    PARENT_PRESENT,  /* the entry is reachable through this name */
    PARENT_SEALED,   /* present, but about to be deleted unless the seal is removed */
    PARENT_MOVING,   /* the name has the intent record of a rename; read it again later */
    PARENT_GONE,     /* nothing has the name; the location record may have a newer one */
    PARENT_REPLACED, /* likewise, but another file has the name */
    PARENT_UNKNOWN   /* the read has failed */
};

/* Returns what `read`, the result of a get of a directory's name, says about the directory with the
 * FILEID `expected`. If `expected` is NULL, any FILEID will do. */
enum parent_verdict parent_judge(const struct toystore_result *read,
                                 const struct toystore_op *expected);
/* Returns the put that replaces the version `sealed` at `key` by one without the seal, and changes
 * nothing else. It borrows from its arguments. */
struct toystore_request parent_unseal_request(struct slice key,
                                              const struct toystore_version *sealed);

#endif
