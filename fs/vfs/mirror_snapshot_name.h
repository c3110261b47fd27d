/* The names of the snapshots of `toystore mirror`: mirror-LABEL-PATH-MIRROR-CUT-EPOCH.STATE. Pure.
 *
 * These names are the only durable record of what each side of a mirror has confirmed, so a record
 * and its snapshot cannot disagree. They are also the source of the mirror's metric. */
#ifndef TOYSTORE_FS_VFS_MIRROR_SNAPSHOT_NAME_H
#define TOYSTORE_FS_VFS_MIRROR_SNAPSHOT_NAME_H

#include "rules/snapshot_settings.h"

enum { MIRROR_LABEL_SIZE_MAX = 16, MIRROR_EPOCH_MAX = 0xfff, MIRROR_TITLE_SIZE = 40 };

/* Name prefix of the directory in which a mirror's receiver assembles an incoming snapshot. The
 * mirror's id follows in hexadecimal. */
#define MIRROR_STAGING_PREFIX ".toystore-mirror-"
enum { MIRROR_STAGING_DIGITS = 8 };

enum cut_state {
    CUT_SENDING,   /* on the source: the receiver is not known to have confirmed the snapshot */
    CUT_SENT,      /* on the source: the receiver has confirmed the snapshot */
    CUT_RECEIVING, /* on the receiver: the snapshot has yet to be compared with the one sent */
    CUT_RECEIVED   /* on the receiver: the snapshot is verified to equal the source's */
};

struct mirror_name {
    /* Human-readable label, from the mirrored directory's name. */
    char label[MIRROR_LABEL_SIZE_MAX + 1];
    uint32_t path; /* hash of the mirrored directory's path */
    /* Ids of the mirror and of one transferred snapshot (a "cut"). Both are random, never 0, and
     * equal on source and receiver. */
    uint32_t mirror, cut;
    /* Number of failovers of the mirror. If both sides are sources, the one with the higher epoch
     * is in use. */
    uint32_t epoch;
    enum cut_state state;
};

/* Returns a mirror snapshot name with only `label` and `path` set, from the mirrored `directory`, a
 * normalized key. */
struct mirror_name mirror_name_of(const char *directory);
void mirror_name_format(const struct mirror_name *name, char ret[SNAPSHOT_NAME_SIZE_MAX + 1]);
/* Formats LABEL-PATH-MIRROR, which names the mirror in `toystore status` and in metrics. */
void mirror_name_title(const struct mirror_name *name, char ret[MIRROR_TITLE_SIZE]);
/* Returns false if `text` is not the name of a mirror's snapshot. */
bool mirror_name_parse(const char *text, struct mirror_name *ret);

/* Formats a *part* name: a second name for a received snapshot, which keeps it while a snapshot of
 * another mirror is read from it. The form is mirror-LABEL-PATH-MIRROR-CUT-RECEIVER.part.
 * `receiver` is the hash of the receiver's path. The name has no epoch and no state. */
void mirror_part_format(const struct mirror_name *name, uint32_t receiver,
                        char ret[SNAPSHOT_NAME_SIZE_MAX + 1]);
/* Parses a ".part" snapshot name from mirror_part_format(). Returns false for any other text. */
bool mirror_part_parse(const char *text, struct mirror_name *ret, uint32_t *ret_receiver);

#endif
