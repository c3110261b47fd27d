/* replay: the kernel tells who watches a file only of calls that were made on this machine. So a
 * thread makes the call that would have made a change of others; its requests are answered with
 * "done", and as things were before (mount/untrue.c). */
#ifndef TOYSTORE_FS_MOUNT_REPLAY_H
#define TOYSTORE_FS_MOUNT_REPLAY_H

#include "news/news.h"

struct replay;

struct replay_config {
    const char *mountpoint;
    int namespace; /* that it is in: mount/namespace.h */
    bool is_part;  /* another directory than the store's root stands there */
};

int replay_new(const struct replay_config *config, struct replay **ret_replay);
/* Makes it, and takes it over. One at a time. Nothing may wait for it: its calls need locks that
 * programs hold while their own requests are answered. */
void replay_make(struct replay *replay, struct news_step *step);
/* An eventfd(2) that says that the step is over, or that the next one is known: */
int replay_over(const struct replay *replay);
/* The node that stands at the mount point; 0: that is not known yet. */
uint64_t replay_top(const struct replay *replay);
int replay_error(const struct replay *replay); /* errno of the last one: nobody was told; or 0 */
void replay_free(struct replay *replay);       /* the device is closed: its calls fail */

/* ---- for mount/untrue.c, while a call is being made ---- */

/* Is this its thread? */
bool replay_is(const struct replay *replay, int64_t thread);

/* Names in the root, and in any directory, by which it asks whether it is in this mount at all. */
#define REPLAY_HIDDEN_SUFFIX "-hidden"
/* In the hidden directory, the name that a file leaves begins with this character. */
#define REPLAY_HIDDEN_FROM '-'
const char *replay_secret(const struct replay *replay);
void replay_proved(struct replay *replay, uint64_t directory);

/* What it does; NULL: nothing of which the truth must not be told. */
const struct news_step *replay_step(const struct replay *replay);
/* The nodes of both ends' directories, as the kernel has them; 0: none. */
uint64_t replay_from(const struct replay *replay);
uint64_t replay_to(const struct replay *replay);
void replay_done(struct replay *replay); /* the call is answered: the truth is told again */

#endif
