/* body_decoder: decodes and verifies the body of a request, in pieces of any size.
 *
 * x-amz-content-sha256 selects the form: the plain bytes with or without their SHA-256, or
 * aws-chunked framing with signed chunks, a trailing checksum, or both. Content-MD5 and one
 * x-amz-checksum-* can accompany every form. Memory use does not depend on the input. */
#ifndef TOYSTORE_FS_S3_BODY_DECODER_H
#define TOYSTORE_FS_S3_BODY_DECODER_H

#include "s3/auth/signature.h"
#include "s3/route.h"

enum s3_payload_state {
    S3_PAYLOAD_PLAIN,      /* the body has no aws-chunked framing */
    S3_PAYLOAD_CHUNK_SIZE, /* parsing a chunk's header line, SIZE[;chunk-signature=HEX] */
    S3_PAYLOAD_CHUNK_DATA,
    S3_PAYLOAD_CHUNK_END, /* parsing the line break after a chunk's data */
    S3_PAYLOAD_TRAILER    /* parsing the trailer, after the chunk of size 0 */
};

enum { S3_PAYLOAD_LINE_MAX = 128 };

struct s3_payload {
    /* The caller may use the next four fields. */
    /* The decoded body's size in bytes as the headers state it, or S3_SIZE_UNKNOWN. */
    uint64_t announced;
    /* The body's digests, set by s3_payload_end(); kind NONE if not computed. */
    struct s3_checksum md5, checksum;
    /* The body's running MD5. The caller adds all decoded data, and may use another thread. */
    struct s3_hasher md5_hasher;

    enum s3_payload_state state;
    uint64_t size, limit;
    enum s3_error too_large;
    struct s3_hasher checksum_hasher;
    /* Running SHA-256 of the plain body, or of the current signed chunk. */
    struct s3_hasher sha256_hasher;
    /* The digests that the client has sent; kind NONE where it sent none. */
    struct s3_checksum expected_md5, expected_sha256, expected_checksum;

    /* Verifies the signatures of an aws-chunked body; `signer.scope` is NULL if it has none. */
    struct s3_signer signer;
    uint64_t chunk_left;
    char chunk_signature[2 * S3_SHA256_SIZE];
    char line[S3_PAYLOAD_LINE_MAX + 1];
    size_t line_size;
    enum s3_checksum_kind trailer; /* the kind of trailing checksum that x-amz-trailer announces */
    struct s3_checksum trailer_hash;
    bool trailer_needs_signature;
    unsigned trailer_lines;
};

/* Returns the size of the request's body on the wire, framing included, from Content-Length: 0
 * without a body, or S3_SIZE_UNKNOWN. */
uint64_t s3_wire_size(const struct s3_head *head);
/* Initialises `payload` to decode the body of a checked request, with the framing, size and digests
 * that its headers announce. Returns false after s3_refuse(). The caller frees the payload in both
 * cases. */
bool s3_payload_begin(struct s3_payload *payload, struct s3_head *head,
                      const struct s3_request *request, const struct s3_signer *signer);
/* Decodes the next `bytes` of the body, and appends their data, without framing, to `out`. In the
 * state S3_PAYLOAD_PLAIN, `bytes` are the data, and `out` may be NULL. After an error, only freeing
 * is allowed. */
enum s3_error s3_payload_feed(struct s3_payload *payload, struct slice bytes, struct buf *out);
/* Returns true if s3_payload_feed() must read the body's bytes, to remove framing or to compute a
 * checksum; false if, without `out`, it only counts them. */
bool s3_payload_reads_data(const struct s3_payload *payload);
/* Finishes decoding at the end of the body, and sets `md5` and `checksum`. S3_OK means that the
 * body was complete, and matched every digest and signature. */
enum s3_error s3_payload_end(struct s3_payload *payload);
/* Frees the decoder's state. Accepts a zeroed payload. */
void s3_payload_free(struct s3_payload *payload);

#endif
