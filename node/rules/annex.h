/* Annexes, and the files of object versions, as the nodes see them (PROTOCOL 26).
 *
 * An *annex* is a hidden directory that belongs to another directory, its *owner*. Its FILEID is a
 * hash of the owner's prefix, so a usage count or a check finds it without a lookup. */
#ifndef TOYSTORE_RULES_ANNEX_H
#define TOYSTORE_RULES_ANNEX_H

#include "rules/delegation.h"
#include "rules/key.h"

/* The kinds of hidden directory (annex). The numbers are stored, as the sequence of the FILEID. */
enum annex_kind {
    ANNEX_VERSIONS = 1, /* the data files of object versions */
    ANNEX_UPLOADS = 2,  /* unfinished multipart uploads */
    ANNEX_LISTS = 3     /* version lists; this kind does not count as usage */
};

struct op_id annex_id(struct slice owner_prefix, enum annex_kind kind);
/* Appends the key prefix of the hidden directory (annex) of the directory `owner_prefix`. */
void annex_prefix(struct buf *out, struct slice owner_prefix, enum annex_kind kind);
/* Appends the key of the entry that names the hidden directory (annex) of `owner_prefix`. The entry
 * is in the directory with the prefix `outer`, or if that is empty, in HIDDEN_ROOT. */
void annex_key(struct buf *out, struct slice outer, struct slice owner_prefix,
               enum annex_kind kind);

/* Turns an S3 object's key into the name of its version list, in place. The list of "a" must not
 * collide with the directory for "a/b", and the name cannot grow, so its last byte becomes invalid
 * UTF-8: an ASCII byte gets the high bit, and a continuation byte becomes a lead byte. */
void annex_list_name_encode(char *key);
/* Reverses annex_list_name_encode(), in place. A name that is valid UTF-8 stays as it is. */
void annex_list_name_decode(char *name);
/* Returns the last byte that the non-empty `name` would have after annex_list_name_decode(). */
uint8_t annex_list_name_last_byte(struct slice name);

/* The parent of the hidden directories. */
#define HIDDEN_ROOT KEY_DIRS "0000000000000000000000000000000000000000"
/* Followed by a FILEID: the settings of a bucket. */
#define KEY_BUCKETS ".toystore/buckets/"

/* In the flags of a file record: the file is a part of the version store, or an unchanged copy of a
 * version. A version list decides whether it is needed, so without a name it is no lost file.
 *
 * The entry that installed such a file has the flag too, and in `rdev` a *twin number*. Files with
 * the flag and with equal twin numbers are clones of one version, and count once.
 *
 * On a directory, the flag says that it has bucket settings, and may have annexes at any depth. */
#define FLAG_VERSIONED (1U << 7)
static_assert((FLAG_VERSIONED & DIRECTORY_DELEGATED) == 0, "a bucket is not delegated");

/* The entry of a version list has the flag too, and in `rdev` a *tally* of the data files that the
 * list names. A tally and a twin number both begin with the *slot* of their key, a short hash, so a
 * check compares lists with data files without reading either. */
struct version_tally {
    uint32_t needed;  /* data files that must exist */
    uint32_t allowed; /* these, and those of unfinished changes */
};

uint64_t version_twin(struct slice key, struct op_id identity);
uint64_t version_tally_pack(struct slice key, struct version_tally tally);
struct version_tally version_tally_unpack(uint64_t rdev);
uint16_t version_slot(uint64_t rdev); /* of a tally or a twin number */

/* A check reports a slot whose lists and data files differ with a key that begins like this, and
 * as this name in the bucket. */
#define VERSION_SLOT_KEY  ".toystore/slots/"
#define VERSION_SLOT_NAME "?versions"

/* The `want` of a check's finding CHECK_UNREACHABLE_FILE. Only the first kind is damage. */
enum nameless_kind {
    NAMELESS_FILE,
    NAMELESS_VERSION,          /* it has FLAG_VERSIONED */
    NAMELESS_VERSION_OF_WRITER /* likewise, and the session that created it is still running */
};

/* In a sum_item, the twin number precedes the FILEID, as an op id without a session. In a
 * stored_reply, this bit of a size says that the record has FLAG_VERSIONED. */
#define STORED_IS_VERSIONED (1ULL << 63)

#endif
