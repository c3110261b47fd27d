/* Chunks and file records for the stories about the sweep. */
#ifndef TOYSTORE_TEST_SCALE_PIECES_H
#define TOYSTORE_TEST_SCALE_PIECES_H

#include "../../file_bytes.h"
#include "../cluster.h"

#include "core/retire/retire_priv.h"
#include "rules/key.h"

enum { SWEPT_MS = 45000 }; /* a killed client is retired after 9 s, and is due 30 s later */

static const char PIECE_CONTENT[] = "ten bytes.";

struct piece {
    struct op_id file, op;
};

static inline enum toystore_status piece_call(unsigned node, struct piece piece,
                                              struct toystore_request request)
{
    char key[PART_KEY_SIZE_MAX];
    request.key = key_part(key, KEY_CHUNKS, &piece.file, &piece.op);
    request.kind = TOYSTORE_INTERNAL;
    return cluster_call(node, &request)->status;
}

/* Stores a chunk under the node's session. Files sort by their number. */
static inline struct piece piece_store(unsigned node, unsigned file)
{
    struct piece piece = {{.sequence = file + 1}, core_op_new(cluster_core(node))};
    struct toystore_request store = {.type = TOYSTORE_STORE, .value = bytes_text(PIECE_CONTENT)};
    assert_int_equal(piece_call(node, piece, store), TOYSTORE_OK);
    return piece;
}

static inline void piece_delete(unsigned node, struct piece piece)
{
    struct toystore_request deletion = {.type = TOYSTORE_STORE, .change = TOYSTORE_DELETE};
    assert_int_equal(piece_call(node, piece, deletion), TOYSTORE_OK);
}

static inline bool piece_exists(struct piece piece)
{
    return piece_call(0, piece, (struct toystore_request){.type = TOYSTORE_FETCH}) == TOYSTORE_OK;
}

/* Puts a file record that refers to this chunk alone. */
static inline enum toystore_status piece_publish(unsigned node, struct piece piece)
{
    char key[PART_KEY_SIZE_MAX];
    struct buf bytes = {0};
    file_put_head(&bytes, 1, 0);
    file_put_extent(&bytes, 0, &piece.op, slice_str(PIECE_CONTENT));
    struct toystore_request put = {.type = TOYSTORE_PUT,
                                   .key = key_part(key, KEY_FILES, &piece.file, NULL),
                                   .exclusive = true,
                                   .kind = TOYSTORE_INTERNAL,
                                   .value = slice_to_public(buf_slice(&bytes))};
    enum toystore_status status = cluster_call(node, &put)->status;
    buf_free(&bytes);
    return status;
}

static inline struct piece piece_write(unsigned node, unsigned file)
{
    struct piece piece = piece_store(node, file);
    assert_int_equal(piece_publish(node, piece), TOYSTORE_OK);
    return piece;
}

/* Writes the files from 1 to `count`. */
static inline void pieces_write(unsigned node, unsigned count)
{
    for (unsigned file = 1; file <= count; file++)
        piece_write(node, file);
}

static inline const struct sweep *sweep_of(unsigned node)
{
    return &cluster_core(node)->retire->sweep;
}

#endif
