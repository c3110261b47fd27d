/* decided: the names of a directory's rename that this mount has decided and answered, while their
 * marks still stand (rename/finish.c). Others must wait at a mark, or clean up; here it is known
 * what comes in its place. */
#ifndef TOYSTORE_FS_ENTRIES_DECIDED_H
#define TOYSTORE_FS_ENTRIES_DECIDED_H

#include "entries/marks.h"

struct decided {
    struct list link; /* in fs->decided, until the put that takes the mark away is sent */
    struct slice key;
    struct toystore_op mark;
    const struct standing_at *comes;
};

/* NULL: it is no such name. Borrowed until the next event. */
struct decided *decided_at(struct fs *fs, struct slice key);
/* What comes there, as if it had been seen; of no version. To be freed. */
void decided_seen(const struct decided *decided, struct seen *ret);
/* Does the mark still stand? Else somebody has cleaned up, and may have gone on from there. */
void decided_stands(struct fs *fs, const struct decided *decided,
                    void (*done)(void *arg, bool stands), void *arg);

#endif
