/* The names of the snapshots of `toystore mirror`: mirror-LABEL-PATH-MIRROR-CUT-EPOCH.STATE. Pure.
 *
 * These names are the only durable record of what each side of a mirror has confirmed, so a record
 * and its snapshot cannot disagree. They are also the source of the mirror's metric. */
#ifndef TOYSTORE_FS_TRANSFER_MIRROR_NAME_H
#define TOYSTORE_FS_TRANSFER_MIRROR_NAME_H

#include "rules/history_settings.h"

enum { MIRROR_LABEL_SIZE_MAX = 16, MIRROR_EPOCH_MAX = 0xfff, MIRROR_TITLE_SIZE = 40 };

/* A receiver assembles a cut in a directory with this name, followed by MIRROR in hexadecimal. */
#define MIRROR_STAGING_PREFIX ".toystore-mirror-"
enum { MIRROR_STAGING_DIGITS = 8 };

enum cut_state {
    CUT_SENDING,   /* the receiver has not confirmed it, as far as the source knows */
    CUT_SENT,      /* the receiver has confirmed it */
    CUT_RECEIVING, /* not yet compared with what was sent */
    CUT_RECEIVED   /* equal to the source's snapshot of the same cut */
};

struct mirror_name {
    char label[MIRROR_LABEL_SIZE_MAX + 1]; /* from the directory's name, for people */
    uint32_t path;                         /* a hash of the directory's path */
    uint32_t mirror, cut;                  /* random, never 0, and the same on both sides */
    /* Counts failovers. If both sides are sources, the one with the higher epoch is in use. */
    uint32_t epoch;
    enum cut_state state;
};

/* Returns a name with the label and the path hash of `directory`, a normalized key. */
struct mirror_name mirror_name_of(const char *directory);
void mirror_name_format(const struct mirror_name *name, char ret[SNAPSHOT_NAME_SIZE_MAX + 1]);
/* Formats LABEL-PATH-MIRROR, which names the mirror in `toystore status` and in metrics. */
void mirror_name_title(const struct mirror_name *name, char ret[MIRROR_TITLE_SIZE]);
/* Returns false if `text` is not the name of a mirror's snapshot. */
bool mirror_name_parse(const char *text, struct mirror_name *ret);

/* A *part* is a second name for a receiver's cut, which keeps that snapshot while a cut of another
 * mirror is read from it: mirror-LABEL-PATH-MIRROR-CUT-RECEIVER.part. `receiver` is the hash of the
 * receiver's path. The name has no epoch and no state. */
void mirror_part_format(const struct mirror_name *name, uint32_t receiver,
                        char ret[SNAPSHOT_NAME_SIZE_MAX + 1]);
/* Returns false if `text` is not the name of a part. */
bool mirror_part_parse(const char *text, struct mirror_name *ret, uint32_t *ret_receiver);

#endif
