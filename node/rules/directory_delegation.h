/* directory_delegation: the flags and keys of delegations, which let one mount (the *holder*)
 * change a new directory locally and publish its *backlog* of changes later. Any other client is a
 * *visitor* (protocol/delegations.md#guarantees). */
#ifndef TOYSTORE_RULES_DIRECTORY_DELEGATION_H
#define TOYSTORE_RULES_DIRECTORY_DELEGATION_H

#include "wire/types.h"

/* Flags in a directory's record. Only mkdir sets HELD. A visitor replaces HELD with RECALLED, and
 * removes RECALLED once that version is chosen. So even a single replica that shows neither flag
 * proves that the delegation has ended. */
#define DIRECTORY_HELD      (1U << 5)
#define DIRECTORY_RECALLED  (1U << 6)
#define DIRECTORY_DELEGATED (DIRECTORY_HELD | DIRECTORY_RECALLED)

/* Flags that a request carries in its attributes, and that are never stored. */

/* The request comes from the file layer of a mount with -o delegate. In a mkdir, `keys` and
 * `key_ops` are the keys and FILEIDs of the new directory's ancestors, nearest first. */
#define REQUEST_OF_HOLDER (1U << 29)
/* The put creates the new name of the file that is at keys[0]. If the result has `more`, no version
 * of the file has left the mount, so the put was not synced and the rename needs no sync. */
#define PUT_RENAMES (1U << 28)

/* The directory of registrations: one entry for each mount that may have a backlog, named by its
 * member id. A Recall of this key asks a mount to publish its backlog. */
#define KEY_DELEGATORS ".toystore/delegators"

/* The status of a snapshot request if a mount has not published its backlog in time. */
#define STATUS_UNPUBLISHED TOYSTORE_TIMEOUT

/* Keys that store nothing. The holder's node answers a GET of them from its file layer. */

/* A GET of this key ends all delegations, and returns OK once the deferred changes are
 * published. */
#define KEY_DELEGATION_END ".toystore/delegation/end"
/* A GET of this key returns OK, once, if the file `attributes.file`, an entry of that directory, or
 * a file at the key in the request's value has lost a race. */
#define KEY_DELEGATION_LOST ".toystore/delegation/lost"
/* A GET of this key returns the key of the conflict file that the file `attributes.file` has
 * become. */
#define KEY_DELEGATION_MOVED ".toystore/delegation/moved"

/* Returns true for the record of a directory that is still delegated to one mount, so that other
 * clients must not enter it yet. */
static inline bool directory_is_delegated(enum toystore_kind kind,
                                          const struct toystore_attributes *attributes)
{
    return kind == TOYSTORE_DIRECTORY && (attributes->flags & DIRECTORY_DELEGATED) != 0;
}

/* Returns true if two op ids or FILEIDs are equal. */
static inline bool same_op(struct toystore_op a, struct toystore_op b)
{
    return a.sequence == b.sequence && memcmp(a.session, b.session, sizeof a.session) == 0;
}

/* Returns an exclusive put of `version` at `key`, conditional on the version `*over`, or on an
 * absent key if `over` is NULL. It borrows from its arguments. */
static inline struct toystore_request put_of_version(struct slice key,
                                                     const struct toystore_version *version,
                                                     const struct toystore_op *over)
{
    return (struct toystore_request){.type = TOYSTORE_PUT,
                                     .key = slice_to_public(key),
                                     .condition = over ? TOYSTORE_IF_MATCH : TOYSTORE_IF_ABSENT,
                                     .match = over,
                                     .match_count = over ? 1 : 0,
                                     .exclusive = true,
                                     .change = version->kind == TOYSTORE_TOMBSTONE ? TOYSTORE_DELETE
                                                                                   : TOYSTORE_SET,
                                     .kind = version->kind,
                                     .attributes = version->attributes,
                                     .value = version->value,
                                     .extra = version->extra};
}

#endif
