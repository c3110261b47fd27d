/* key: which keys are allowed, and the reserved ones below .toystore/. */
#ifndef TOYSTORE_RULES_KEY_H
#define TOYSTORE_RULES_KEY_H

#include "wire/types.h"

#define KEY_RESERVED ".toystore"
#define KEY_LAYOUTS  ".toystore/layouts/"
#define KEY_SESSIONS ".toystore/sessions/"
#define KEY_FILES    ".toystore/files/"
#define KEY_HISTORY  ".toystore/config/history"
#define KEY_COPIES   ".toystore/config/copies"
#define KEY_QUOTAS   ".toystore/config/quotas"
#define KEY_CHUNKS   ".toystore/chunks/"
#define KEY_PAGES    ".toystore/pages/"
#define KEY_LOCKS    ".toystore/locks/"
#define KEY_RECLAIM  ".toystore/reclaim/" /* rules/open_files.h */
/* Followed by a FILEID: the stored usage of a quota, whose counter is a replica of this key. */
#define KEY_QUOTA_USE ".toystore/quotas/"
#define KEY_BACKUP   ".toystore/backup" /* when the last whole one was begun, in seconds */
/* Nothing stands here: a get by the embedding process returns the report "cluster". */
#define KEY_CLUSTER_REPORT ".toystore/reports/cluster"
#define KEY_DIRS     ".toystore/dirs/"  /* then FILEID, then the name of an entry */

/* The sequence in a chunk's name has 4 bits of format, 20 bits of salt, with which a clone finds the
 * partition of its source, and a counter of 40 bits. Before protocol version 5 all but the counter
 * are zero. */
#define CHUNK_CODED        (1ULL << 63) /* erasure coded */
#define CHUNK_UNCOMPRESSED (1ULL << 62)
#define CHUNK_OLD_VERSION  (1ULL << 61) /* the copy of a record, which witnesses store too */
#define CHUNK_FORMAT_MASK  (15ULL << 60)
#define CHUNK_COUNTER_MASK ((1ULL << CHUNK_SALT_SHIFT) - 1)
enum { CHUNK_SALT_SHIFT = 40, CHUNK_SALTS = 1 << 20 };

/* OK; INVALID, TOO_LARGE with the reason in `error`. The empty key is the root directory. */
enum toystore_status key_check(struct slice key, char *error, size_t error_size);
bool key_is_reserved(struct slice key);
bool key_is_internal(struct slice key);  /* reserved, and no name of anybody's file */
bool key_is_immutable(struct slice key); /* chunks and pages */
bool key_is_chunk(struct slice key);     /* a valid key that key_part() could have made for one */
uint64_t key_chunk_format(struct slice key); /* the format bits of its name; 0 if it is no chunk */
bool key_is_coded(struct slice key);
bool key_is_file_chunk(struct slice key); /* a chunk of which a witness stores no body */
bool key_is_durable(struct slice key);   /* promises and ballots fsynced: layouts, sessions, history */
bool key_has_prefix(struct slice key, const char *prefix);
struct slice key_parent(struct slice key); /* "" for a top-level key */
struct slice key_name(struct slice key);
void key_join(struct buf *out, struct slice parent, struct slice name);

/* 63 bits: the readdir cookie of a name; never 0. */
uint64_t key_cookie(struct slice name);
/* Keys of the spaces (toystore/store.h). */
struct hash128 key_token(struct slice key);
void key_listing(struct buf *out, struct slice parent, uint64_t cookie, struct slice name);

/* 40 hex digits: session then sequence. */
enum { OP_TEXT_SIZE = 2 * SESSION_SIZE + 16 };
void op_text(char text[OP_TEXT_SIZE + 1], const struct op_id *op);

/* The FILEID in the key of a file record, a chunk or a page; zero for any other key. */
struct op_id key_file(struct slice key);
/* Parses the digits of op_text() at the start of `text`; zero if there are none. */
struct op_id op_of_text(struct slice text);
/* The name of the chunk or page that has this key; zero for any other key. */
struct op_id key_part_name(struct slice key);

/* The key below which the entries of a directory stand (protocol/directory-rename.md#prefixes); the
 * rest is what its record at `key` says. */
void key_entries(struct buf *out, struct slice key, uint32_t flags, const struct op_id *file,
                 struct slice value);

/* The key of what belongs to a file, in `text`: KEY_FILES: its record (`part` NULL); KEY_CHUNKS,
 * KEY_PAGES: a chunk, a page. */
enum { PART_KEY_SIZE_MAX = 160 };
struct toystore_bytes key_part(char text[PART_KEY_SIZE_MAX], const char *room,
                               const struct op_id *file, const struct op_id *part);

#endif
