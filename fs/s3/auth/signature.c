/* Computes the signature that a request should have, and compares it in constant time. */
#include "s3/auth/signature.h"

#include "s3/route.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <stdlib.h>

static void add_line(struct buf *out, const char *text)
{
    buf_append_text(out, text ? text : "");
    buf_append_text(out, "\n");
}

static void add_hex(struct buf *out, const uint8_t bytes[S3_SHA256_SIZE])
{
    char text[2 * S3_SHA256_SIZE + 1];
    s3_hex_encode(slice_of(bytes, S3_SHA256_SIZE), text);
    buf_append_text(out, text);
}

static struct s3_checksum hmac(enum s3_checksum_kind kind, struct slice key, struct slice text)
{
    struct s3_checksum mac = {.kind = kind};
    size_t size = 0;
    const uint8_t *done =
        EVP_Q_mac(NULL, "HMAC", NULL, s3_checksum_info(kind)->name, NULL, key.data, key.size,
                  text.data, text.size, mac.bytes, sizeof mac.bytes, &size);
    assert(done && size == s3_checksum_info(kind)->size);
    return mac;
}

static int compare_fields(const void *a, const void *b)
{
    const struct s3_field *first = a, *second = b;
    int order = strcmp(first->name, second->name);
    return order != 0 ? order : strcmp(first->value, second->value);
}

static void sort_fields(struct s3_fields *fields)
{
    if (fields->count > 1)
        qsort(fields->items, fields->count, sizeof *fields->items, compare_fields);
}

/* ---- SigV4 ---- */

/* Derives the SigV4 signing key from `secret`, by chaining HMACs over the four parts of the scope.
 * The region may be empty. */
static void derive_key(const char *secret, const char *scope, uint8_t ret[S3_SHA256_SIZE])
{
    struct buf first = {0};
    struct s3_checksum mac;
    buf_append_text(&first, "AWS4");
    buf_append_text(&first, secret);
    struct slice key = buf_slice(&first);
    for (int part = 0; part < 4; part++) {
        size_t size = strcspn(scope, "/");
        mac = hmac(S3_CHECKSUM_SHA256, key, slice_of(scope, size));
        key = slice_of(mac.bytes, S3_SHA256_SIZE);
        scope += size + (scope[size] == '/');
    }
    memcpy(ret, mac.bytes, S3_SHA256_SIZE);
    buf_free(&first);
}

/* Returns true if `signature` is the HMAC of `text` under the signer's key. It is then saved as the
 * previous signature, which the next one in the chain covers. */
static bool signer_accepts(struct s3_signer *signer, struct slice text, struct slice signature)
{
    uint8_t given[S3_SHA256_SIZE];
    struct s3_checksum mac =
        hmac(S3_CHECKSUM_SHA256, slice_of(signer->key, sizeof signer->key), text);
    if (!s3_hex_decode(signature, given, sizeof given) ||
        CRYPTO_memcmp(given, mac.bytes, sizeof given) != 0)
        return false;
    memcpy(signer->previous, given, sizeof given);
    return true;
}

enum signed_part { REQUEST, CHUNK, TRAILER };

static bool verify_part(struct s3_signer *signer, enum signed_part part,
                        const struct s3_checksum *hash, struct slice signature)
{
    static const char *const algorithms[] = {S3_V4_ALGORITHM, S3_V4_ALGORITHM "-PAYLOAD",
                                             S3_V4_ALGORITHM "-TRAILER"};
    struct buf text = {0};
    add_line(&text, algorithms[part]);
    add_line(&text, signer->time);
    add_line(&text, signer->scope);
    if (part != REQUEST) {
        add_hex(&text, signer->previous);
        buf_append_text(&text, "\n");
    }
    if (part == CHUNK)
        add_line(&text, S3_EMPTY_SHA256);
    add_hex(&text, hash->bytes);
    bool valid = signer_accepts(signer, buf_slice(&text), signature);
    buf_free(&text);
    return valid;
}

bool s3_signer_verify_chunk(struct s3_signer *signer, const struct s3_checksum *hash,
                            struct slice signature)
{
    return verify_part(signer, CHUNK, hash, signature);
}

bool s3_signer_verify_trailer(struct s3_signer *signer, const struct s3_checksum *hash,
                              struct slice signature)
{
    return verify_part(signer, TRAILER, hash, signature);
}

static const char *encoded(struct s3_head *head, const char *text, bool keep_slashes)
{
    struct buf out = {0};
    s3_url_encode(slice_str(text), keep_slashes, &out);
    text = arena_string(&head->arena, buf_slice(&out));
    buf_free(&out);
    return text;
}

static void add_canonical_query(struct s3_head *head, struct buf *out)
{
    struct s3_fields sorted = {0};
    for (size_t i = 0; i < head->query.count; i++) {
        struct s3_field parameter = head->query.items[i];
        if (strcmp(parameter.name, "X-Amz-Signature") != 0)
            s3_fields_add(&sorted, &head->arena, encoded(head, parameter.name, false),
                          parameter.value);
    }
    sort_fields(&sorted);
    for (size_t i = 0; i < sorted.count; i++) {
        buf_append_text(out, i > 0 ? "&" : "");
        buf_append_text(out, sorted.items[i].name);
        buf_append_text(out, "=");
        s3_url_encode(slice_str(sorted.items[i].value), false, out);
    }
    buf_append_text(out, "\n");
}

/* Appends a header's value and a newline to `out`, with each run of blanks reduced to one space. */
static void add_canonical_value(const char *value, struct buf *out)
{
    while (*value) {
        size_t word = strcspn(value, " \t"), blanks = strspn(value + word, " \t");
        buf_append(out, value, word);
        buf_append(out, " ", blanks > 0);
        value += word + blanks;
    }
    buf_append_text(out, "\n");
}

/* Returns true if the signature must cover this header: host, and every x-amz-* except
 * x-amz-content-sha256. An unsigned x-amz-* header could turn a presigned PUT into a copy of any
 * other object. */
static bool must_be_signed(const char *name)
{
    return strcmp(name, "host") == 0 ||
           (starts_with(name, "x-amz-") && strcmp(name, "x-amz-content-sha256") != 0);
}

static bool add_canonical_headers(struct s3_head *head, const char *names, struct buf *out)
{
    bool is_signed[S3_FIELDS_MAX] = {false};
    const struct s3_fields *headers = &head->headers;
    struct slice name;
    for (const char *rest = names; s3_list_next(&rest, ';', &name);) {
        size_t i = 0;
        while (i < headers->count && !slice_equal(name, slice_str(headers->items[i].name)))
            i++;
        if (i == headers->count || is_signed[i])
            return s3_refuse_with(head, S3_SIGNATURE_MISMATCH,
                                  "The signed header %.*s is missing, or is listed twice.",
                                  (int)min_size(name.size, 100), (const char *)name.data);
        is_signed[i] = true;
        buf_append(out, name.data, name.size);
        buf_append_text(out, ":");
        add_canonical_value(headers->items[i].value, out);
    }
    for (size_t i = 0; i < headers->count; i++)
        if (!is_signed[i] && must_be_signed(headers->items[i].name))
            return s3_refuse_with(head, S3_ACCESS_DENIED, "The header %.100s must be signed.",
                                  headers->items[i].name);
    buf_append_text(out, "\n");
    add_line(out, names);
    return true;
}

/* Returns the payload hash, which is the last line of the canonical request. For a presigned URL it
 * is UNSIGNED-PAYLOAD, unless the URL signs x-amz-content-sha256. */
static const char *signed_payload(const struct s3_head *head, const struct s3_claim *claim)
{
    const char *hash = s3_head_value(head, "x-amz-content-sha256");
    if (claim->scheme == S3_V4_HEADER)
        return hash ? hash : S3_EMPTY_SHA256;
    bool covered = s3_head_query(head, "X-Amz-Content-Sha256") ||
                   strstr(claim->signed_headers, "x-amz-content-sha256");
    return hash && covered ? hash : "UNSIGNED-PAYLOAD";
}

static bool verify_v4_path(const struct s3_head *head, const struct s3_claim *claim,
                           const char *path, struct slice rest, struct s3_signer *signer)
{
    struct buf canonical = {0};
    add_line(&canonical, head->method);
    add_line(&canonical, path);
    buf_append(&canonical, rest.data, rest.size);
    struct s3_checksum hash = s3_checksum_of(S3_CHECKSUM_SHA256, buf_slice(&canonical));
    buf_free(&canonical);
    return verify_part(signer, REQUEST, &hash, slice_str(claim->signature));
}

/* Returns true if the request's SigV4 signature is valid for the path as sent, or for its standard
 * encoding. Most clients sign the former. Others sign the latter, and then a browser or HTTP
 * library sends another encoding. Both name the same key. */
static bool verify_v4(struct s3_head *head, const struct s3_claim *claim, struct s3_signer *signer)
{
    struct buf rest = {0};
    add_canonical_query(head, &rest);
    bool complete = add_canonical_headers(head, claim->signed_headers, &rest);
    buf_append_text(&rest, signed_payload(head, claim));
    bool valid =
        complete &&
        (verify_v4_path(head, claim, head->raw_path, buf_slice(&rest), signer) ||
         verify_v4_path(head, claim, encoded(head, head->path, true), buf_slice(&rest), signer));
    buf_free(&rest);
    return valid;
}

/* ---- SigV2 ---- */

static bool v2_accepts(const char *secret, struct slice text, const char *signature)
{
    struct s3_checksum given, mac = hmac(S3_CHECKSUM_SHA1, slice_str(secret), text);
    return s3_checksum_parse(S3_CHECKSUM_SHA1, slice_str(signature), &given) &&
           CRYPTO_memcmp(given.bytes, mac.bytes, sizeof mac.bytes) == 0;
}

/* Returns true if SigV2 signs the query parameter `name`. The signed parameters include all that
 * select a different kind of access. */
static bool is_subresource(const char *name)
{
    return s3_is_subresource(name) || starts_with(name, "response-");
}

static bool add_v2_headers(struct s3_head *head, const struct s3_request *request, struct buf *out)
{
    struct s3_fields sorted = {0};
    for (size_t i = 0; i < request->header_count; i++) {
        struct s3_field header = request->headers[i];
        if (strpbrk(header.name, ":\n") || strchr(header.value, '\n')) /* would pass for two */
            return false;
        if (starts_with(header.name, "x-amz-"))
            s3_fields_add(&sorted, &head->arena, header.name, header.value);
    }
    sort_fields(&sorted);
    for (size_t i = 0; i < sorted.count; i++) {
        buf_append_text(out, sorted.items[i].name);
        buf_append_text(out, ":");
        add_line(out, sorted.items[i].value);
    }
    return true;
}

static void add_v2_subresources(struct s3_head *head, struct buf *out)
{
    struct s3_fields sorted = {0};
    for (size_t i = 0; i < head->query.count; i++)
        if (is_subresource(head->query.items[i].name))
            s3_fields_add(&sorted, &head->arena, head->query.items[i].name,
                          head->query.items[i].value);
    sort_fields(&sorted);
    for (size_t i = 0; i < sorted.count; i++) {
        buf_append_text(out, i > 0 ? "&" : "?");
        buf_append_text(out, sorted.items[i].name);
        buf_append_text(out, sorted.items[i].value[0] ? "=" : "");
        buf_append_text(out, sorted.items[i].value);
    }
}

static bool verify_v2_path(struct s3_head *head, const struct s3_request *request,
                           const struct s3_claim *claim, const char *secret, const char *path)
{
    struct buf text = {0};
    add_line(&text, head->method);
    add_line(&text, s3_header(request, "content-md5"));
    add_line(&text, s3_header(request, "content-type"));
    add_line(&text, claim->time);
    bool valid = add_v2_headers(head, request, &text);
    if (request->virtual_host) {
        buf_append_text(&text, "/");
        buf_append_text(&text, request->bucket);
    }
    buf_append_text(&text, path);
    add_v2_subresources(head, &text);
    valid = valid && v2_accepts(secret, buf_slice(&text), claim->signature);
    buf_free(&text);
    return valid;
}

/* Returns true if the SigV2 signature of a presigned URL is valid. For a bucket, also tries the
 * path with a final slash: boto3 signs that path, but sends it without the slash. */
static bool verify_v2(struct s3_head *head, const struct s3_request *request,
                      const struct s3_claim *claim, const char *secret)
{
    if (verify_v2_path(head, request, claim, secret, head->raw_path))
        return true;
    return request->key == NULL &&
           verify_v2_path(head, request, claim, secret,
                          arena_format(&head->arena, "%s/", head->raw_path));
}

bool s3_signature_verify(struct s3_head *head, const struct s3_request *request,
                         const struct s3_claim *claim, const char *secret,
                         struct s3_signer *ret_signer)
{
    bool valid = false;
    *ret_signer = (struct s3_signer){.time = claim->time, .scope = claim->scope};
    if (claim->scope)
        derive_key(secret, claim->scope, ret_signer->key);
    switch (claim->scheme) {
    case S3_V4_HEADER:
    case S3_V4_QUERY:
        valid = verify_v4(head, claim, ret_signer);
        break;
    case S3_V4_FORM:
        valid = signer_accepts(ret_signer, slice_str(claim->policy), slice_str(claim->signature));
        break;
    case S3_V2_QUERY:
        valid = verify_v2(head, request, claim, secret);
        break;
    case S3_V2_FORM:
        valid = v2_accepts(secret, slice_str(claim->policy), claim->signature);
        break;
    case S3_UNSIGNED:
        break;
    }
    return valid || s3_refuse(head, S3_SIGNATURE_MISMATCH);
}
