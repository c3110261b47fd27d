/* Decodes the aws-chunked framing of a request's body, and verifies its digests and signatures; see
 * body_decoder.h. */
#include "s3/body_decoder.h"

#include "http/headers.h"

#include <strings.h>

enum { TRAILER_LINES_MAX = 8, SIZE_DIGITS_MAX = 15 };

/* ---- the headers ---- */

static const struct form {
    const char *name;
    bool framed, signed_chunks, trailer;
} forms[] = {{"UNSIGNED-PAYLOAD", false, false, false},
             {"STREAMING-UNSIGNED-PAYLOAD-TRAILER", true, false, true},
             {"STREAMING-" S3_V4_ALGORITHM "-PAYLOAD", true, true, false},
             {"STREAMING-" S3_V4_ALGORITHM "-PAYLOAD-TRAILER", true, true, true}};

uint64_t s3_wire_size(const struct s3_head *head)
{
    const char *length = s3_head_header(head, "content-length");
    uint64_t size = 0;
    if (s3_head_header(head, "transfer-encoding") ||
        (length && !number_read(slice_str(length), &size)))
        return S3_SIZE_UNKNOWN;
    return size;
}

static bool read_form(struct s3_payload *payload, struct s3_head *head, struct form *ret)
{
    const char *name = s3_head_value(head, "x-amz-content-sha256");
    const char *coding = s3_head_header(head, "content-encoding");
    if (name == NULL) /* the default is what the signature covers */
        name = s3_head_header(head, "authorization") ? S3_EMPTY_SHA256 : forms[0].name;
    *ret = forms[0];
    for (size_t i = 0; i < ARRAY_COUNT(forms); i++) {
        if (strcmp(name, forms[i].name) != 0)
            continue;
        /* A presigned URL cannot name a form, so these two headers announce the framing. */
        bool announced = coding && strcasestr(coding, "aws-chunked") &&
                         s3_head_value(head, "x-amz-decoded-content-length");
        *ret = forms[i == 0 && announced ? 1 : i];
        return true;
    }
    if (starts_with(name, "STREAMING-"))
        return s3_refuse_with(head, S3_NOT_IMPLEMENTED, "toystore does not support %.100s.", name);
    if (!s3_hex_decode(slice_str(name), payload->expected_sha256.bytes, S3_SHA256_SIZE))
        return s3_refuse_with(head, S3_INVALID_ARGUMENT,
                              "x-amz-content-sha256 must be a SHA-256 in hexadecimal, "
                              "UNSIGNED-PAYLOAD or STREAMING-...");
    payload->expected_sha256.kind = S3_CHECKSUM_SHA256;
    return true;
}

static bool read_size(struct s3_payload *payload, struct s3_head *head, bool framed)
{
    const char *decoded = s3_head_value(head, "x-amz-decoded-content-length");
    uint64_t wire_size = s3_wire_size(head);
    payload->announced = framed ? S3_SIZE_UNKNOWN : wire_size;
    if (decoded && !number_read(slice_str(decoded), &payload->announced))
        return s3_refuse_with(head, S3_INVALID_ARGUMENT,
                              "x-amz-decoded-content-length must be a decimal number.");
    if (!framed && wire_size != S3_SIZE_UNKNOWN && payload->announced != wire_size)
        return s3_refuse_with(head, S3_INVALID_REQUEST,
                              "x-amz-decoded-content-length differs from Content-Length, but "
                              "x-amz-content-sha256 announces no aws-chunked framing.");
    bool known = decoded || (!framed && !s3_head_header(head, "transfer-encoding"));
    return !known || payload->announced <= payload->limit || s3_refuse(head, payload->too_large);
}

static bool read_checksum_headers(struct s3_payload *payload, struct s3_head *head,
                                  const struct s3_request *request)
{
    for (size_t i = 0; i < request->header_count; i++) {
        struct s3_field header = request->headers[i];
        enum s3_checksum_kind kind = s3_checksum_of_header(header.name);
        if (kind == S3_CHECKSUM_NONE)
            continue;
        if (payload->expected_checksum.kind != S3_CHECKSUM_NONE || payload->trailer)
            return s3_refuse_with(head, S3_INVALID_REQUEST,
                                  "A request can have only one x-amz-checksum-*.");
        if (!s3_checksum_parse(kind, slice_str(header.value), &payload->expected_checksum))
            return s3_refuse_with(head, S3_BAD_DIGEST, "%s must be %zu bytes in base64.",
                                  header.name, s3_checksum_info(kind)->size);
    }
    const char *algorithm = s3_header(request, "x-amz-sdk-checksum-algorithm");
    if (algorithm && s3_checksum_named(algorithm) == S3_CHECKSUM_NONE)
        return s3_refuse_with(head, S3_NOT_IMPLEMENTED,
                              "toystore does not support the checksum %.100s.", algorithm);
    if (algorithm && !payload->trailer && !payload->expected_checksum.kind)
        return s3_refuse_with(head, S3_INVALID_REQUEST,
                              "x-amz-sdk-checksum-algorithm needs an x-amz-checksum-* header or "
                              "x-amz-trailer.");
    return true;
}

static bool read_digests(struct s3_payload *payload, struct s3_head *head,
                         const struct s3_request *request, const struct form *form)
{
    const char *md5 = s3_header(request, "content-md5");
    const char *trailer = s3_header(request, "x-amz-trailer");
    if (md5 && !s3_checksum_parse(S3_CHECKSUM_MD5, slice_str(md5), &payload->expected_md5))
        return s3_refuse(head, S3_INVALID_DIGEST);
    if (trailer && !form->trailer)
        return s3_refuse_with(head, S3_INVALID_REQUEST,
                              "x-amz-trailer needs x-amz-content-sha256: STREAMING-...-TRAILER.");
    if (trailer && (payload->trailer = s3_checksum_of_header(trailer)) == S3_CHECKSUM_NONE)
        return s3_refuse_with(head, S3_NOT_IMPLEMENTED,
                              "toystore does not support the trailer %.100s.", trailer);
    return (s3_route_of(request->operation)->flags & S3_OBJECT_CHECKSUM) ||
           read_checksum_headers(payload, head, request);
}

bool s3_payload_begin(struct s3_payload *payload, struct s3_head *head,
                      const struct s3_request *request, const struct s3_signer *signer)
{
    enum s3_body body = s3_route_of(request->operation)->body;
    struct form form;
    *payload = (struct s3_payload){.limit = S3_DOCUMENT_MAX, .too_large = S3_MESSAGE_TOO_LONG};
    if (s3_route_of(request->operation)->flags & S3_LONG_LIST)
        payload->limit = S3_XML_MAX;
    if (body == S3_BODY_NONE)
        *payload = (struct s3_payload){.limit = 0, .too_large = S3_UNEXPECTED_CONTENT};
    if (body == S3_BODY_STREAM)
        *payload = (struct s3_payload){.limit = S3_BODY_MAX, .too_large = S3_ENTITY_TOO_LARGE};
    if (body == S3_BODY_NONE && s3_wire_size(head) == 0)
        return true;
    if (body == S3_BODY_STREAM && !s3_head_header(head, "content-length") &&
        !s3_head_header(head, "transfer-encoding"))
        return s3_refuse(head, S3_MISSING_CONTENT_LENGTH);
    if (!read_form(payload, head, &form) || !read_size(payload, head, form.framed) ||
        !read_digests(payload, head, request, &form))
        return false;
    if (form.signed_chunks && signer->scope == NULL)
        return s3_refuse_with(head, S3_INVALID_REQUEST,
                              "Signed chunks need a request that is signed with SigV4.");
    if (form.signed_chunks)
        payload->signer = *signer;
    payload->trailer_needs_signature = form.signed_chunks && payload->trailer;
    payload->state = form.framed ? S3_PAYLOAD_CHUNK_SIZE : S3_PAYLOAD_PLAIN;
    s3_hasher_begin(&payload->md5_hasher,
                    body == S3_BODY_STREAM ? S3_CHECKSUM_MD5 : payload->expected_md5.kind);
    s3_hasher_begin(&payload->sha256_hasher, payload->expected_sha256.kind);
    s3_hasher_begin(&payload->checksum_hasher,
                    payload->trailer ? payload->trailer : payload->expected_checksum.kind);
    return true;
}

/* ---- the body ---- */

static enum s3_error check_room(const struct s3_payload *payload, uint64_t more)
{
    if (more > payload->limit - payload->size)
        return payload->too_large;
    return more > payload->announced - payload->size ? S3_INCOMPLETE_BODY : S3_OK;
}

bool s3_payload_reads_data(const struct s3_payload *payload)
{
    return payload->state != S3_PAYLOAD_PLAIN || payload->sha256_hasher.kind != S3_CHECKSUM_NONE ||
           payload->checksum_hasher.kind != S3_CHECKSUM_NONE;
}

static void take_data(struct s3_payload *payload, struct slice data, struct buf *out)
{
    s3_hasher_add(&payload->sha256_hasher, data);
    s3_hasher_add(&payload->checksum_hasher, data);
    if (out)
        buf_append(out, data.data, data.size);
    payload->size += data.size;
}

static enum s3_error verify_chunk(struct s3_payload *payload)
{
    if (payload->signer.scope == NULL)
        return S3_OK;
    struct s3_checksum hash = s3_hasher_end(&payload->sha256_hasher);
    struct slice signature = slice_of(payload->chunk_signature, sizeof payload->chunk_signature);
    return s3_signer_verify_chunk(&payload->signer, &hash, signature) ? S3_OK
                                                                      : S3_SIGNATURE_MISMATCH;
}

static enum s3_error take_size_line(struct s3_payload *payload, const char *line)
{
    static const char extension[] = ";chunk-signature=";
    uint64_t size = 0;
    size_t digits = 0;
    for (; digits < SIZE_DIGITS_MAX && hex_value_any_case((uint8_t)line[digits]) >= 0; digits++)
        size = size << 4 | (uint64_t)hex_value_any_case((uint8_t)line[digits]);
    const char *rest = line + digits;
    if (digits == 0 || (payload->signer.scope == NULL && *rest != '\0'))
        return S3_INVALID_CHUNK;
    if (payload->signer.scope) {
        if (!starts_with(rest, extension) ||
            strlen(rest) != strlen(extension) + sizeof payload->chunk_signature)
            return S3_INVALID_CHUNK;
        memcpy(payload->chunk_signature, rest + strlen(extension), sizeof payload->chunk_signature);
        s3_hasher_begin(&payload->sha256_hasher, S3_CHECKSUM_SHA256);
    }
    payload->chunk_left = size;
    payload->state = size > 0 ? S3_PAYLOAD_CHUNK_DATA : S3_PAYLOAD_TRAILER;
    return size > 0 ? check_room(payload, size) : verify_chunk(payload);
}

/* Parses one line of an aws-chunked trailer: first the announced checksum, and then, if the chunks
 * are signed, its signature, which is verified. Skips empty lines, since clients differ in how many
 * they send. */
static enum s3_error take_trailer_line(struct s3_payload *payload, char *line)
{
    size_t size = strlen(line);
    char *colon = strchr(line, ':');
    if (++payload->trailer_lines > TRAILER_LINES_MAX || (size > 0 && colon == NULL))
        return S3_MALFORMED_TRAILER;
    if (colon == NULL)
        return S3_OK;
    line[size] = '\n'; /* the signature covers it */
    struct s3_checksum hash = s3_checksum_of(S3_CHECKSUM_SHA256, slice_of(line, size + 1));
    line[size] = *colon = '\0';
    struct slice value = slice_str(colon + 1 + strspn(colon + 1, " "));
    if (payload->trailer && payload->expected_checksum.kind == S3_CHECKSUM_NONE) {
        payload->trailer_hash = hash;
        bool valid = s3_checksum_of_header(line) == payload->trailer &&
                     s3_checksum_parse(payload->trailer, value, &payload->expected_checksum);
        return valid ? S3_OK : S3_MALFORMED_TRAILER;
    }
    if (!payload->trailer_needs_signature || strcasecmp(line, "x-amz-trailer-signature") != 0)
        return S3_MALFORMED_TRAILER;
    payload->trailer_needs_signature = false;
    return s3_signer_verify_trailer(&payload->signer, &payload->trailer_hash, value)
               ? S3_OK
               : S3_SIGNATURE_MISMATCH;
}

static enum s3_error take_line_byte(struct s3_payload *payload, uint8_t byte)
{
    bool in_trailer = payload->state == S3_PAYLOAD_TRAILER;
    if (byte == '\0' || payload->line_size == S3_PAYLOAD_LINE_MAX)
        return in_trailer ? S3_MALFORMED_TRAILER : S3_INVALID_CHUNK;
    if (byte != '\n') {
        payload->line[payload->line_size++] = (char)byte;
        return S3_OK;
    }
    bool has_return = payload->line_size > 0 && payload->line[payload->line_size - 1] == '\r';
    payload->line[payload->line_size - has_return] = '\0';
    payload->line_size = 0;
    if (in_trailer)
        return take_trailer_line(payload, payload->line);
    if (!has_return)
        return S3_INVALID_CHUNK;
    if (payload->state == S3_PAYLOAD_CHUNK_SIZE)
        return take_size_line(payload, payload->line);
    payload->state = S3_PAYLOAD_CHUNK_SIZE;
    return payload->line[0] == '\0' ? verify_chunk(payload) : S3_INVALID_CHUNK;
}

enum s3_error s3_payload_feed(struct s3_payload *payload, struct slice bytes, struct buf *out)
{
    enum s3_error error = S3_OK;
    if (payload->state == S3_PAYLOAD_PLAIN) {
        error = check_room(payload, bytes.size);
        if (error == S3_OK)
            take_data(payload, bytes, out);
        return error;
    }
    for (size_t at = 0; error == S3_OK && at < bytes.size;) {
        if (payload->state != S3_PAYLOAD_CHUNK_DATA) {
            error = take_line_byte(payload, bytes.data[at++]);
            continue;
        }
        size_t size = (size_t)min_u64(payload->chunk_left, bytes.size - at);
        take_data(payload, slice_of(bytes.data + at, size), out);
        at += size;
        payload->chunk_left -= size;
        if (payload->chunk_left == 0)
            payload->state = S3_PAYLOAD_CHUNK_END;
    }
    return error;
}

static bool matches(const struct s3_checksum *expected, const struct s3_checksum *computed)
{
    return expected->kind == S3_CHECKSUM_NONE || s3_checksum_equal(expected, computed);
}

enum s3_error s3_payload_end(struct s3_payload *payload)
{
    bool complete = payload->state == S3_PAYLOAD_PLAIN || payload->state == S3_PAYLOAD_TRAILER;
    if (!complete || (payload->announced != S3_SIZE_UNKNOWN && payload->size != payload->announced))
        return S3_INCOMPLETE_BODY;
    if (payload->line_size > 0 || payload->trailer_needs_signature ||
        (payload->trailer && payload->expected_checksum.kind == S3_CHECKSUM_NONE))
        return S3_MALFORMED_TRAILER;
    assert(payload->md5_hasher.kind == S3_CHECKSUM_NONE ||
           payload->md5_hasher.md5.size == payload->size);
    struct s3_checksum sha256 = s3_hasher_end(&payload->sha256_hasher);
    payload->md5 = s3_hasher_end(&payload->md5_hasher);
    payload->checksum = s3_hasher_end(&payload->checksum_hasher);
    if (!matches(&payload->expected_sha256, &sha256))
        return S3_CONTENT_SHA256_MISMATCH;
    return matches(&payload->expected_md5, &payload->md5) &&
                   matches(&payload->expected_checksum, &payload->checksum)
               ? S3_OK
               : S3_BAD_DIGEST;
}

void s3_payload_free(struct s3_payload *payload)
{
    s3_hasher_free(&payload->md5_hasher);
    s3_hasher_free(&payload->sha256_hasher);
    s3_hasher_free(&payload->checksum_hasher);
}
