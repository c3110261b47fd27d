/* Flags that a request carries in its attributes, and that are never stored. */
#ifndef TOYSTORE_RULES_REQUEST_FLAGS_H
#define TOYSTORE_RULES_REQUEST_FLAGS_H

/* With SET_VALUE: refuse with CONFLICT if the name refers to a file record, which has the file's
 * true attributes and its other names. Older coordinators ignore the flag. */
#define PUT_INLINE_ONLY (1U << 30)

/* With TOYSTORE_STORE: the chunk replaces data that is stored already, so a witness must not stand
 * in for a data replica that is down (protocol/witnesses.md#standing-in). */
#define STORE_REWRITES (1U << 28)

/* With TOYSTORE_GET or TOYSTORE_STAT: NOT_FOUND comes with the key's tombstone, if it has one. */
#define GET_TOMBSTONE (1U << 27)

/* With TOYSTORE_GET or TOYSTORE_STAT: the caller does not read the names of the directory in cookie
 * order, so prefetching a page of them would be wasted. */
#define GET_NO_PREFETCH (1U << 26)

/* With TOYSTORE_LIST: instead of passing any number of deleted names, the node may answer with one
 * nameless tombstone and `more`. The caller then lists again after its cookie. */
#define LIST_IN_STEPS (1U << 25)

#endif
