/* Annexes, and the files of object versions, as the nodes see them
 * (protocol/object-versions.md#annexes).
 *
 * An *annex* is a hidden directory that belongs to another directory, its *owner*. Its FILEID is a
 * hash of the owner's prefix, so a usage count or a check finds it without a lookup. */
#ifndef TOYSTORE_RULES_HIDDEN_BUCKET_DIRS_H
#define TOYSTORE_RULES_HIDDEN_BUCKET_DIRS_H

#include "rules/directory_delegation.h"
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
/* Turns the file name of a version list back into its S3 object's name, in place. A name that is
 * valid UTF-8 stays as it is. */
void annex_list_name_decode(char *name);
/* Returns the last byte of the S3 key whose version list has the non-empty file name `name`, as
 * annex_list_name_decode() would give it. */
uint8_t annex_list_name_last_byte(struct slice name);

/* The parent of the hidden directories. */
#define HIDDEN_ROOT KEY_DIRS "0000000000000000000000000000000000000000"
/* Key prefix of an S3 bucket's settings record; the bucket's FILEID follows. */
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

/* The number of data files that a version list names. The list's directory entry has
 * FLAG_VERSIONED, and this *tally* in `rdev`. A tally and a twin number both begin with the *slot*
 * of their key, a short hash, so a check compares lists with data files without reading either. */
struct version_tally {
    uint32_t needed; /* number of version data files that must exist */
    /* Number of data files that may exist: `needed` plus those of unfinished changes. */
    uint32_t allowed;
};

uint64_t version_twin(struct slice key, struct op_id identity);
uint64_t version_tally_pack(struct slice key, struct version_tally tally);
struct version_tally version_tally_unpack(uint64_t rdev);
/* Returns the short hash of the S3 object's key in `rdev`, which is a version list's packed file
 * count (version_tally_pack()) or a version's number (version_twin()). */
uint16_t version_slot(uint64_t rdev);

/* Key prefix, and name within the bucket, under which a check reports a key hash (slot) whose
 * version lists and data files disagree. */
#define VERSION_SLOT_KEY  ".toystore/slots/"
#define VERSION_SLOT_NAME "?versions"

/* The kind of a file record without a name, in `want` of the finding CHECK_UNREACHABLE_FILE. Only
 * NAMELESS_FILE counts as damage. */
enum nameless_kind {
    NAMELESS_FILE,
    NAMELESS_VERSION,          /* a file of the version store: it has FLAG_VERSIONED */
    NAMELESS_VERSION_OF_WRITER /* has FLAG_VERSIONED, and the session that created it still runs */
};

/* In a sum_item, the twin number precedes the FILEID, as an op id without a session. In a
 * stored_reply, this bit of a size says that the record has FLAG_VERSIONED. */
#define STORED_IS_VERSIONED (1ULL << 63)

#endif
