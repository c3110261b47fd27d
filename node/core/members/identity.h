/* identity: an id, an incarnation, the cluster and the last starts of a data directory. */
#ifndef TOYSTORE_CORE_IDENTITY_H
#define TOYSTORE_CORE_IDENTITY_H

#include "core/state/state.h"

#define META_IDENTITY "identity"
#define META_RESET    "begin-empty" /* sorts first: what follows is not restored then */

/* How many starts, or refutations, is `kept` later than `stored`? INT64_MIN: it is of another node, or
 * cannot be read; INT64_MAX: the other cannot. */
int64_t identity_compare(struct slice kept, struct slice stored);
/* The protocol version that a stored identity requires, if this build does not speak it; else 0. */
uint64_t identity_newer_protocol(const struct core *core, struct slice value);
bool identity_restore(struct core *core, struct slice value);
void identity_put(const struct core *core, struct batch *batch);
/* Every start appends a nonce, so that copies of a directory can be told from each other. */
void identity_new_start(struct core *core);
/* A start that others know of, and this directory does not. */
void identity_add_start(struct core *core, uint64_t nonce);
/* Again, after the incarnation or the cluster changed. */
void identity_save(struct core *core);
/* This directory is a copy, or came out of a backup, and its node lives elsewhere or went on
 * (PROTOCOL 7): the node stops; started again it begins empty, under a new id. */
void identity_reset(struct core *core, const char *why);

#endif
