/* certificate: derives the certificate authorities, and issues certificates; see certificate.h. */
#include "secret/certificate.h"

#include <arpa/inet.h>
#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/evp.h>
#include <openssl/param_build.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>
#include <stdio.h>

static const char *const authority_names[AUTHORITY_COUNT] = {
    [AUTHORITY_MEMBERS] = "toystore members",
    [AUTHORITY_CLIENTS] = "toystore clients",
    [AUTHORITY_RIGHTS] = "toystore rights"};

enum { KEY_SIZE = 32, P256_SEED_SIZE = 40, SERIAL_SIZE = 16 };

/* ---- parts of a certificate ---- */

static bool set_times(X509 *certificate)
{
    return ASN1_TIME_set_string(X509_getm_notBefore(certificate), "19700101000000Z") == 1 &&
           ASN1_TIME_set_string(X509_getm_notAfter(certificate), "99991231235959Z") == 1;
}

static bool set_serial(X509 *certificate, const uint8_t *bytes)
{
    BIGNUM *number = BN_bin2bn(bytes, SERIAL_SIZE, NULL);
    bool good = number && BN_clear_bit(number, 8 * SERIAL_SIZE - 1) >= 0 &&
                BN_to_ASN1_INTEGER(number, X509_get_serialNumber(certificate)) != NULL;
    BN_free(number);
    return good;
}

static bool set_part(X509_NAME *name, int part, const char *text)
{
    return X509_NAME_add_entry_by_NID(name, part, MBSTRING_UTF8, (const unsigned char *)text, -1,
                                      -1, 0) == 1;
}

static bool set_name(X509_NAME *name, const char *text)
{
    return set_part(name, NID_commonName, text);
}

static bool add_extension(X509 *certificate, X509 *issuer, int nid, const char *value)
{
    X509V3_CTX context;
    X509V3_set_ctx(&context, issuer, certificate, NULL, NULL, 0);
    X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, &context, nid, value);
    bool good = extension && X509_add_ext(certificate, extension, -1) == 1;
    X509_EXTENSION_free(extension);
    return good;
}

/* Signs the certificate with `key`. Ed25519 hashes the message itself, so only ECDSA needs a
 * digest. */
static bool sign(X509 *certificate, EVP_PKEY *key)
{
    return X509_sign(certificate, key, EVP_PKEY_is_a(key, "EC") ? EVP_sha256() : NULL) > 0;
}

/* ---- authorities ---- */

/* Fills in and self-signs an authority's certificate. The first bytes of `tag` go into the name, to
 * distinguish the authorities of different secrets. */
static bool fill_authority(struct authority *authority, const char *title, const uint8_t *tag,
                           const uint8_t *serial)
{
    X509 *certificate = authority->certificate;
    char name[80];
    snprintf(name, sizeof name, "%s %02x%02x%02x%02x", title, tag[0], tag[1], tag[2], tag[3]);
    return X509_set_version(certificate, X509_VERSION_3) == 1 && set_serial(certificate, serial) &&
           set_times(certificate) && set_name(X509_get_subject_name(certificate), name) &&
           X509_set_issuer_name(certificate, X509_get_subject_name(certificate)) == 1 &&
           X509_set_pubkey(certificate, authority->key) == 1 &&
           add_extension(certificate, certificate, NID_basic_constraints,
                         "critical,CA:TRUE,pathlen:0") &&
           add_extension(certificate, certificate, NID_key_usage, "critical,keyCertSign,cRLSign") &&
           add_extension(certificate, certificate, NID_subject_key_identifier, "hash") &&
           sign(certificate, authority->key);
}

bool authority_new(const char *secret, enum authority_kind kind, struct authority *ret)
{
    uint8_t bytes[KEY_SIZE + SERIAL_SIZE];
    *ret = (struct authority){0};
    if (!secret_derive(secret, authority_names[kind], slice_of(NULL, 0), bytes, sizeof bytes))
        return false;
    ret->key = EVP_PKEY_new_raw_private_key(EVP_PKEY_ED25519, NULL, bytes, KEY_SIZE);
    ret->certificate = X509_new();
    OPENSSL_cleanse(bytes, KEY_SIZE);
    if (ret->key && ret->certificate &&
        fill_authority(ret, authority_names[kind], bytes + KEY_SIZE, bytes + KEY_SIZE))
        return true;
    authority_free(ret);
    return false;
}

static EVP_PKEY *p256_key_of(const BIGNUM *scalar, struct slice point)
{
    EVP_PKEY *key = NULL;
    OSSL_PARAM_BLD *builder = OSSL_PARAM_BLD_new();
    EVP_PKEY_CTX *context = EVP_PKEY_CTX_new_from_name(NULL, "EC", NULL);
    bool built =
        builder && context &&
        OSSL_PARAM_BLD_push_utf8_string(builder, OSSL_PKEY_PARAM_GROUP_NAME, "P-256", 0) == 1 &&
        OSSL_PARAM_BLD_push_BN(builder, OSSL_PKEY_PARAM_PRIV_KEY, scalar) == 1 &&
        OSSL_PARAM_BLD_push_octet_string(builder, OSSL_PKEY_PARAM_PUB_KEY, point.data,
                                         point.size) == 1;
    OSSL_PARAM *params = built ? OSSL_PARAM_BLD_to_param(builder) : NULL;
    if (params && EVP_PKEY_fromdata_init(context) == 1)
        EVP_PKEY_fromdata(context, &key, EVP_PKEY_KEYPAIR, params);
    OSSL_PARAM_free(params);
    OSSL_PARAM_BLD_free(builder);
    EVP_PKEY_CTX_free(context);
    return key;
}

/* Derives a P-256 key pair from `seed`, or returns NULL. The private key is seed mod (n - 1) + 1,
 * where n is the order of the curve. The seed is 64 bits longer than n, which makes the bias
 * negligible. */
static EVP_PKEY *p256_key_from_seed(const uint8_t seed[P256_SEED_SIZE])
{
    uint8_t encoded[1 + 2 * KEY_SIZE];
    EC_GROUP *group = EC_GROUP_new_by_curve_name(NID_X9_62_prime256v1);
    EC_POINT *point = group ? EC_POINT_new(group) : NULL;
    BIGNUM *range = group ? BN_dup(EC_GROUP_get0_order(group)) : NULL;
    BIGNUM *scalar = BN_bin2bn(seed, P256_SEED_SIZE, NULL);
    BN_CTX *context = BN_CTX_new();
    bool good = point && range && scalar && context && BN_sub_word(range, 1) == 1 &&
                BN_nnmod(scalar, scalar, range, context) == 1 && BN_add_word(scalar, 1) == 1 &&
                EC_POINT_mul(group, point, scalar, NULL, NULL, context) == 1 &&
                EC_POINT_point2oct(group, point, POINT_CONVERSION_UNCOMPRESSED, encoded,
                                   sizeof encoded, context) == sizeof encoded;
    EVP_PKEY *key = good ? p256_key_of(scalar, slice_of(encoded, sizeof encoded)) : NULL;
    BN_CTX_free(context);
    BN_clear_free(scalar);
    BN_free(range);
    EC_POINT_free(point);
    EC_GROUP_free(group);
    return key;
}

/* Creates the self-signed P-256 certificate authority for HTTPS. The name and key are derived from
 * the secret. The serial number is random: ECDSA signatures differ each time, and NSS refuses two
 * different certificates with the same issuer and number. */
bool browser_authority_new(const char *secret, struct authority *ret)
{
    static const char title[] = "toystore https";
    uint8_t bytes[P256_SEED_SIZE + SERIAL_SIZE], serial[SERIAL_SIZE];
    *ret = (struct authority){0};
    if (RAND_bytes(serial, sizeof serial) != 1 ||
        !secret_derive(secret, title, slice_of(NULL, 0), bytes, sizeof bytes))
        return false;
    ret->key = p256_key_from_seed(bytes);
    ret->certificate = X509_new();
    OPENSSL_cleanse(bytes, P256_SEED_SIZE);
    if (ret->key && ret->certificate && fill_authority(ret, title, bytes + P256_SEED_SIZE, serial))
        return true;
    authority_free(ret);
    return false;
}

bool authorities_write(FILE *file, const struct secrets *secrets)
{
    bool good = true;
    for (unsigned i = 0; good && i < 2 * secrets->count; i++) {
        struct authority authority;
        const char *secret = secrets->texts[i / 2];
        good = (i % 2 == 0 ? browser_authority_new(secret, &authority)
                           : authority_new(secret, AUTHORITY_MEMBERS, &authority)) &&
               PEM_write_X509(file, authority.certificate) == 1;
        authority_free(&authority);
    }
    return good;
}

void authority_free(struct authority *authority)
{
    EVP_PKEY_free(authority->key);
    X509_free(authority->certificate);
    *authority = (struct authority){0};
}

enum authority_kind certificate_kind(const X509 *certificate)
{
    char name[80] = "";
    X509_NAME_get_text_by_NID(X509_get_issuer_name(certificate), NID_commonName, name, sizeof name);
    for (unsigned kind = AUTHORITY_CLIENTS; kind < AUTHORITY_COUNT; kind++)
        if (strncmp(name, authority_names[kind], strlen(authority_names[kind])) == 0)
            return (enum authority_kind)kind;
    return AUTHORITY_MEMBERS;
}

char *certificate_scope(const X509 *certificate)
{
    X509_NAME *subject = X509_get_subject_name(certificate);
    int size = X509_NAME_get_text_by_NID(subject, NID_name, NULL, 0);
    char *right = base_alloc((size_t)(size < 0 ? 0 : size) + 1);
    if (size > 0)
        X509_NAME_get_text_by_NID(subject, NID_name, right, size + 1);
    return right;
}

/* ---- issued certificates ---- */

/* Formats a certificate's subject alternative names: "toystore", and `host` as an IP address or DNS
 * name. A TLS client in another language may verify the name that it dialed. */
static void format_alt_names(const char *host, char *ret, size_t size)
{
    uint8_t address[16];
    bool number = inet_pton(AF_INET, host, address) == 1 || inet_pton(AF_INET6, host, address) == 1;
    snprintf(ret, size, "DNS:toystore,%s:%.255s", number ? "IP" : "DNS", host);
}

static bool fill_certificate(const struct own_certificate *own, const struct authority *authority,
                             enum authority_kind kind, const char *names)
{
    X509 *certificate = own->certificate, *issuer = authority->certificate;
    bool member = kind == AUTHORITY_MEMBERS;
    uint8_t serial[SERIAL_SIZE];
    char secret[64]; /* used only as random bytes */
    if (secret_new(secret, sizeof secret) < 0)
        return false;
    memcpy(serial, secret, sizeof serial);
    return X509_set_version(certificate, X509_VERSION_3) == 1 && set_serial(certificate, serial) &&
           set_times(certificate) &&
           set_name(X509_get_subject_name(certificate), member ? "toystore" : "toystore client") &&
           (kind != AUTHORITY_RIGHTS ||
            set_part(X509_get_subject_name(certificate), NID_name, names)) &&
           X509_set_issuer_name(certificate, X509_get_subject_name(issuer)) == 1 &&
           X509_set_pubkey(certificate, own->key) == 1 &&
           add_extension(certificate, issuer, NID_basic_constraints, "critical,CA:FALSE") &&
           add_extension(certificate, issuer, NID_key_usage, "critical,digitalSignature") &&
           add_extension(certificate, issuer, NID_ext_key_usage,
                         member ? "serverAuth,clientAuth" : "clientAuth") &&
           add_extension(certificate, issuer, NID_authority_key_identifier, "keyid") &&
           (!member || add_extension(certificate, issuer, NID_subject_alt_name, names)) &&
           sign(certificate, authority->key);
}

static bool issue_certificate(const struct authority *authority, enum authority_kind kind,
                              const char *names, EVP_PKEY *key, struct own_certificate *ret)
{
    *ret = (struct own_certificate){.key = key, .certificate = X509_new()};
    if (ret->key && ret->certificate && fill_certificate(ret, authority, kind, names))
        return true;
    own_certificate_free(ret);
    return false;
}

bool own_certificate_new(const struct authority *authority, enum authority_kind kind,
                         const char *host_or_right, struct own_certificate *ret)
{
    char names[400];
    bool right = kind == AUTHORITY_RIGHTS;
    format_alt_names(right ? "" : host_or_right, names, sizeof names);
    return issue_certificate(authority, kind, right ? host_or_right : names,
                             EVP_PKEY_Q_keygen(NULL, NULL, "ED25519"), ret);
}

bool browser_certificate_new(const struct authority *authority, const char *names,
                             struct own_certificate *ret)
{
    return issue_certificate(authority, AUTHORITY_MEMBERS, names, EVP_EC_gen("P-256"), ret);
}

void own_certificate_free(struct own_certificate *own)
{
    EVP_PKEY_free(own->key);
    X509_free(own->certificate);
    *own = (struct own_certificate){0};
}
