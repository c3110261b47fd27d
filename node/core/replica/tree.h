/* tree: a hash tree per partition over (key, record), folded in memory from the digest that is
 * stored per key in TOYSTORE_TOKENS (Dynamo 4.7). Root = XOR of its
 * TREE_BUCKETS buckets; a bucket = XOR of the digests of the tokens that fall in it. */
#ifndef TOYSTORE_CORE_TREE_H
#define TOYSTORE_CORE_TREE_H

#include "core/replica/index_counter_rebuild.h"
#include "core/rpc/rpc.h"
#include "wire/record.h"

struct trees;
struct trees *trees_new(void);
void trees_free(struct trees *trees);
void trees_size(struct core *core, uint32_t partitions); /* once Q is known */
/* A key's digest changed; NULL: no such key before or after. */
void tree_update(struct core *core, struct slice key, const struct hash128 *token,
                 const struct hash128 *before, const struct hash128 *after);

/* After a start without a summary, a tree is *unknown* until it has been rebuilt. Its root then
 * differs from every other, and its count is an estimate that is never 0. Its marks of damage are
 * incomplete, and it takes part in no comparison. A known tree stays known. */
bool tree_is_known(const struct core *core, uint32_t partition);
uint32_t trees_unknown_count(const struct core *core);
struct hash128 tree_root(const struct core *core, uint32_t partition);
uint64_t tree_key_count(const struct core *core, uint32_t partition);
/* Returns true if its buckets have so many keys that a comparison splits them (token_range.h). */
bool tree_is_deep(const struct core *core, uint32_t partition);

/* ---- merkle_tree_summary.c and merkle_tree_rebuild.c; see core/shutdown_summary.h ---- */

void trees_save(const struct core *core, struct buf *out);
void trees_load(struct core *core, struct slice section);
void trees_rebuild(struct core *core, recount_done_fn *on_first_page);
/* A client waits for the partition: if its tree is unknown, it is rebuilt next. */
void tree_hurry(struct core *core, uint32_t partition);
/* Rebuilds all trees beside those in use, and replaces any that differ. Does nothing during a
 * rebuild. */
void trees_verify(struct core *core);

/* ---- digests ---- */

/* Over the key, the canonical record, never over promise or settled. */
struct hash128 tree_digest(struct slice key, struct slice record);
/* A value of TOYSTORE_TOKENS: the digest, then the key. */
void token_encode(struct buf *out, const struct hash128 *digest, struct slice key);
bool token_decode(struct slice value, struct hash128 *ret_digest, struct slice *ret_key);

/* In place of a digest, for a key whose stored copy was found damaged: it differs from what any
 * other node has, damaged copies included, so that the key is looked at and taken from others. */
struct hash128 token_damaged(const struct core *core, const struct hash128 *token);
/* Does the tree count the key so? Its copy may be whole again: what was read wrong once, was read
 * right the next time. */
bool tree_marked(const struct core *core, const struct hash128 *token);
bool tree_any_marked(const struct core *core); /* seldom: saves making tokens */
size_t tree_marked_count(const struct core *core);
/* The tokens of `max` of them at most; how many. */
size_t tree_marks(const struct core *core, struct hash128 *ret, size_t max);

/* TREE, SUBTREE and FETCH: what others read to compare with, and to take from, this node. */
void tree_handle(struct core *core, const struct rpc_request *request);

#endif
