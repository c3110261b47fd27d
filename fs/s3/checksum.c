/* The checksums of S3 bodies (checksum.h). md5.c computes MD5, OpenSSL the SHAs, and ISA-L the
 * CRCs. Before version 2.31, ISA-L lacks CRC64NVME, which then comes from a table. The three CRCs
 * are all reflected, and start and end with all bits inverted. */
#include "s3/checksum.h"

#include "base/byte_order.h"
#include "s3/name_validation.h"

#include <isa-l/crc.h>
#include <isa-l/crc64.h>
#include <openssl/evp.h>
#include <pthread.h>
#include <strings.h>

static const struct algorithm {
    struct s3_checksum_info info;
    uint64_t polynomial; /* the CRC's reflected polynomial; 0: not a CRC */
} algorithms[S3_CHECKSUM_KINDS] = {
    [S3_CHECKSUM_CRC32] = {{"CRC32", "x-amz-checksum-crc32", "ChecksumCRC32", 4}, 0xedb88320},
    [S3_CHECKSUM_CRC32C] = {{"CRC32C", "x-amz-checksum-crc32c", "ChecksumCRC32C", 4}, 0x82f63b78},
    [S3_CHECKSUM_CRC64NVME] = {{"CRC64NVME", "x-amz-checksum-crc64nvme", "ChecksumCRC64NVME", 8},
                               UINT64_C(0x9a6c9329ac4bc9b5)},
    [S3_CHECKSUM_SHA1] = {{"SHA1", "x-amz-checksum-sha1", "ChecksumSHA1", 20}, 0},
    [S3_CHECKSUM_SHA256] = {{"SHA256", "x-amz-checksum-sha256", "ChecksumSHA256", 32}, 0},
    [S3_CHECKSUM_MD5] = {{"MD5", "x-amz-checksum-md5", "ChecksumMD5", 16}, 0}};

/* Fetched once: OpenSSL would otherwise search its providers for every request. */
static EVP_MD *digests[S3_CHECKSUM_KINDS];
static pthread_once_t prepared = PTHREAD_ONCE_INIT;

#ifdef HAVE_CRC64_ROCKSOFT

static void crc64_prepare(void)
{
}

static uint64_t crc64_add(uint64_t crc, struct slice data)
{
    return ~crc64_rocksoft_refl(~crc, data.data, data.size);
}

#else

/* Entry [n][b] is the CRC of the byte b followed by n zero bytes ("slicing by eight"). */
static uint64_t table[8][256];

static void crc64_prepare(void)
{
    for (unsigned byte = 0; byte < 256; byte++) {
        uint64_t crc = byte;
        for (int bit = 0; bit < 8; bit++)
            crc = crc >> 1 ^ (crc & 1 ? algorithms[S3_CHECKSUM_CRC64NVME].polynomial : 0);
        table[0][byte] = crc;
    }
    for (int n = 1; n < 8; n++)
        for (unsigned byte = 0; byte < 256; byte++)
            table[n][byte] = table[n - 1][byte] >> 8 ^ table[0][table[n - 1][byte] & 0xff];
}

static uint64_t crc64_add(uint64_t crc, struct slice data)
{
    size_t at = 0;
    for (; data.size - at >= 8; at += 8) {
        uint64_t word = load_le(data.data + at, 8) ^ crc;
        crc = table[7][word & 0xff] ^ table[6][word >> 8 & 0xff] ^ table[5][word >> 16 & 0xff] ^
              table[4][word >> 24 & 0xff] ^ table[3][word >> 32 & 0xff] ^
              table[2][word >> 40 & 0xff] ^ table[1][word >> 48 & 0xff] ^ table[0][word >> 56];
    }
    for (; at < data.size; at++)
        crc = crc >> 8 ^ table[0][(crc ^ data.data[at]) & 0xff];
    return crc;
}

#endif

static void prepare(void)
{
    crc64_prepare();
    for (int kind = S3_CHECKSUM_SHA1; kind <= S3_CHECKSUM_SHA256; kind++)
        digests[kind] = EVP_MD_fetch(NULL, algorithms[kind].info.name, NULL);
}

const char *s3_checksum_missing(void)
{
    pthread_once(&prepared, prepare);
    for (int kind = S3_CHECKSUM_SHA1; kind <= S3_CHECKSUM_SHA256; kind++)
        if (digests[kind] == NULL)
            return algorithms[kind].info.name;
    return NULL;
}

const struct s3_checksum_info *s3_checksum_info(enum s3_checksum_kind kind)
{
    assert(kind != S3_CHECKSUM_NONE && kind < S3_CHECKSUM_KINDS);
    return &algorithms[kind].info;
}

enum s3_checksum_kind s3_checksum_named(const char *name)
{
    for (enum s3_checksum_kind kind = S3_CHECKSUM_CRC32; kind < S3_CHECKSUM_KINDS; kind++)
        if (strcasecmp(name, algorithms[kind].info.name) == 0)
            return kind;
    return S3_CHECKSUM_NONE;
}

enum s3_checksum_kind s3_checksum_of_header(const char *name)
{
    static const char prefix[] = "x-amz-checksum-";
    if (strncasecmp(name, prefix, sizeof prefix - 1) != 0)
        return S3_CHECKSUM_NONE;
    return s3_checksum_named(name + sizeof prefix - 1);
}

bool s3_checksum_parse(enum s3_checksum_kind kind, struct slice text, struct s3_checksum *ret)
{
    struct buf bytes = {0};
    bool valid = text.size < S3_CHECKSUM_TEXT_SIZE && s3_base64_decode(text, &bytes) &&
                 bytes.blob && bytes.size == s3_checksum_info(kind)->size;
    *ret = (struct s3_checksum){.kind = kind};
    if (valid)
        memcpy(ret->bytes, bytes.blob->data, bytes.size);
    buf_free(&bytes);
    return valid;
}

void s3_checksum_format(const struct s3_checksum *checksum, char ret[S3_CHECKSUM_TEXT_SIZE])
{
    EVP_EncodeBlock((uint8_t *)ret, checksum->bytes, (int)s3_checksum_info(checksum->kind)->size);
}

bool s3_checksum_equal(const struct s3_checksum *a, const struct s3_checksum *b)
{
    return a->kind == b->kind && memcmp(a->bytes, b->bytes, sizeof a->bytes) == 0;
}

/* ---- CRCs ---- */

static unsigned crc_bits(enum s3_checksum_kind kind)
{
    assert(algorithms[kind].polynomial != 0);
    return kind == S3_CHECKSUM_CRC64NVME ? 64 : 32;
}

static uint64_t crc_mask(enum s3_checksum_kind kind)
{
    return UINT64_MAX >> (64 - crc_bits(kind));
}

static uint64_t crc_add(enum s3_checksum_kind kind, uint64_t crc, struct slice data)
{
    union {
        const uint8_t *bytes;
        uint8_t *for_isal; /* crc32_iscsi() only reads, but lacks the const */
    } start = {.bytes = data.data};
    assert(data.size <= INT32_MAX);
    if (data.size == 0)
        return crc;
    if (kind == S3_CHECKSUM_CRC32)
        return (uint32_t)~crc32_gzip_refl(~(uint32_t)crc, data.data, data.size);
    if (kind == S3_CHECKSUM_CRC32C)
        return crc32_iscsi(start.for_isal, (int)data.size, (uint32_t)crc);
    return crc64_add(crc, data);
}

static struct s3_checksum crc_to_checksum(enum s3_checksum_kind kind, uint64_t crc)
{
    struct s3_checksum checksum = {.kind = kind};
    store_be(checksum.bytes, crc, algorithms[kind].info.size);
    return checksum;
}

static uint64_t crc_from_checksum(const struct s3_checksum *checksum)
{
    return load_be(checksum->bytes, algorithms[checksum->kind].info.size);
}

/* Multiplies two polynomials modulo that of the CRC. The highest bit stands for x^0. */
static uint64_t crc_multiply(enum s3_checksum_kind kind, uint64_t a, uint64_t b)
{
    uint64_t product = 0;
    for (uint64_t bit = UINT64_C(1) << (crc_bits(kind) - 1); bit != 0; bit >>= 1) {
        product ^= a & bit ? b : 0;
        b = b >> 1 ^ (b & 1 ? algorithms[kind].polynomial : 0);
    }
    return product;
}

/* Combines two CRCs into the CRC of their concatenated data, in *first. Appending n bytes
 * multiplies the first CRC by x^(8n). */
void s3_crc_append(struct s3_checksum *first, const struct s3_checksum *second,
                   uint64_t second_size)
{
    enum s3_checksum_kind kind = first->kind;
    assert(second->kind == kind);
    uint64_t crc = crc_from_checksum(first), power = UINT64_C(1) << (crc_bits(kind) - 1 - 8);
    for (; second_size != 0; second_size >>= 1) {
        if (second_size & 1)
            crc = crc_multiply(kind, crc, power);
        power = crc_multiply(kind, power, power);
    }
    *first = crc_to_checksum(kind, crc ^ crc_from_checksum(second));
}

/* ---- running checksums ---- */

void s3_hasher_begin(struct s3_hasher *hasher, enum s3_checksum_kind kind)
{
    pthread_once(&prepared, prepare);
    *hasher = (struct s3_hasher){.kind = kind};
    if (algorithms[kind].polynomial != 0) {
        hasher->crc = crc_mask(kind);
    } else if (kind == S3_CHECKSUM_MD5) {
        md5_begin(&hasher->md5);
    } else if (kind != S3_CHECKSUM_NONE) {
        hasher->digest = EVP_MD_CTX_new();
        bool begun = hasher->digest && EVP_DigestInit_ex(hasher->digest, digests[kind], NULL) == 1;
        assert(begun);
    }
}

void s3_hasher_add(struct s3_hasher *hasher, struct slice data)
{
    if (hasher->digest) {
        int added = EVP_DigestUpdate(hasher->digest, data.data, data.size);
        assert(added == 1);
    } else if (hasher->kind == S3_CHECKSUM_MD5) {
        md5_add(&hasher->md5, data);
    } else if (hasher->kind != S3_CHECKSUM_NONE) {
        hasher->crc = crc_add(hasher->kind, hasher->crc, data);
    }
}

struct s3_checksum s3_hasher_end(struct s3_hasher *hasher)
{
    struct s3_checksum checksum = {.kind = hasher->kind};
    if (hasher->digest) {
        int ended = EVP_DigestFinal_ex(hasher->digest, checksum.bytes, NULL);
        assert(ended == 1);
    } else if (hasher->kind == S3_CHECKSUM_MD5) {
        md5_end(&hasher->md5, checksum.bytes);
    } else if (hasher->kind != S3_CHECKSUM_NONE) {
        checksum = crc_to_checksum(hasher->kind, hasher->crc ^ crc_mask(hasher->kind));
    }
    s3_hasher_free(hasher);
    return checksum;
}

void s3_hasher_free(struct s3_hasher *hasher)
{
    EVP_MD_CTX_free(hasher->digest);
    *hasher = (struct s3_hasher){.kind = S3_CHECKSUM_NONE};
}

struct s3_checksum s3_checksum_of(enum s3_checksum_kind kind, struct slice data)
{
    struct s3_hasher hasher;
    s3_hasher_begin(&hasher, kind);
    s3_hasher_add(&hasher, data);
    return s3_hasher_end(&hasher);
}
