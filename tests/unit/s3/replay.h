/* Takes the bytes of a request through the steps of the server that need no node. */
#ifndef TOYSTORE_TESTS_S3_REPLAY_H
#define TOYSTORE_TESTS_S3_REPLAY_H

#include "s3/body_decoder.h"

#define REPLAY_SECRET "recorded-secret-key"
#define REPLAY_NOW_S  1798294812 /* 20261226T142012Z */

struct replay {
    struct s3_head head;
    struct s3_request request;
    struct s3_claim claim;
    struct s3_signer signer;
    struct s3_payload payload;
    struct slice body; /* as sent */
    struct buf decoded;
};

static inline char *replay_line(struct replay *replay)
{
    struct slice rest = replay->body;
    const uint8_t *end = rest.size > 0 ? memmem(rest.data, rest.size, "\r\n", 2) : NULL;
    size_t size = end ? (size_t)(end - rest.data) : rest.size;
    replay->body = end ? slice_of(end + 2, rest.size - size - 2) : slice_str("");
    return arena_string(&replay->head.arena, slice_of(rest.data, size));
}

/* Reads the request line and the headers, and finds the operation. */
static inline bool replay_head(struct replay *replay, struct slice bytes)
{
    *replay = (struct replay){.body = bytes};
    char *line = replay_line(replay);
    const char *method = strsep(&line, " "), *target = strsep(&line, " ");
    s3_head_set_target(&replay->head, target ? target : "");
    while (*(line = replay_line(replay))) {
        const char *name = strsep(&line, ":");
        s3_head_add_header(&replay->head, name, line ? line : "");
    }
    if (!s3_head_finish(&replay->head, method))
        return false;
    s3_route_find(&replay->head, "s3.example.org", &replay->request);
    return true;
}

static inline bool replay_signature(struct replay *replay, int64_t now_s)
{
    return s3_claim_read(&replay->head, now_s, &replay->claim) &&
           (replay->claim.scheme == S3_UNSIGNED ||
            s3_signature_verify(&replay->head, &replay->request, &replay->claim, REPLAY_SECRET,
                                &replay->signer));
}

/* Checks the request, and decodes its body in pieces of `piece_size` bytes. */
static inline enum s3_error replay_body(struct replay *replay, size_t piece_size)
{
    struct slice body = replay->body;
    if (!s3_route_check(&replay->head, &replay->request) ||
        !s3_payload_begin(&replay->payload, &replay->head, &replay->request, &replay->signer))
        return replay->head.error;
    for (size_t at = 0; at < body.size; at += piece_size) {
        struct slice piece = slice_of(body.data + at, min_size(piece_size, body.size - at));
        enum s3_error error = s3_payload_feed(&replay->payload, piece, &replay->decoded);
        if (error != S3_OK)
            return error;
    }
    s3_hasher_add(&replay->payload.md5_hasher, buf_slice(&replay->decoded));
    return s3_payload_end(&replay->payload);
}

static inline enum s3_error replay_all(struct replay *replay, struct slice bytes, int64_t now_s,
                                       size_t piece_size)
{
    if (!replay_head(replay, bytes) || !replay_signature(replay, now_s))
        return replay->head.error;
    return replay_body(replay, piece_size);
}

static inline void replay_free(struct replay *replay)
{
    s3_payload_free(&replay->payload);
    s3_head_free(&replay->head);
    buf_free(&replay->decoded);
}

#endif
