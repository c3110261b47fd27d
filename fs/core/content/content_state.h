/* content_state: an open file in the state of a handover (store/state_io.h). */
#ifndef TOYSTORE_FS_CONTENT_CONTENT_STATE_H
#define TOYSTORE_FS_CONTENT_CONTENT_STATE_H

#include "fs/core/content/content.h"
#include "fs/core/store/state_io.h"

/* Returns true if the content has nothing to publish, and nothing in progress. */
bool content_is_at_rest(const struct content *content);

/* Writes a content that is at rest, or reads into a new one. Its version is passed whole, so that a
 * reader stays with it. The counts of its handles and the session of its locks are not passed. */
void content_state(struct state_io *io, struct content *content);

#endif
