/* secrets: parses the secret file, and derives keys and passwords from it; see secrets.h. */
#include "secret/secrets.h"

#include "base/text_file.h"

#include <openssl/core_names.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/kdf.h>
#include <openssl/params.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>
#include <sys/stat.h>

static int parse_line(struct secrets *secrets, const char *word, char *error, size_t error_size)
{
    size_t size = strlen(word);
    if (strcasecmp(word, "open") == 0) {
        secrets->open = true;
        return 0;
    }
    if (size < SECRET_SIZE_MIN || size > SECRET_SIZE_MAX) {
        snprintf(error, error_size,
                 "a secret must have %d to %d characters; `toystore secret` generates one",
                 SECRET_SIZE_MIN, SECRET_SIZE_MAX);
        return -EINVAL;
    }
    if (secrets->count == SECRETS_MAX) {
        snprintf(error, error_size, "more than %d secrets: remove the oldest", SECRETS_MAX);
        return -EINVAL;
    }
    memcpy(secrets->texts[secrets->count++], word, size + 1);
    return 0;
}

int secrets_parse(char *text, struct secrets *ret, char *error, size_t error_size)
{
    char reason[160];
    const char *line;
    *ret = (struct secrets){0};
    for (unsigned number = 1; (line = text_line(&text)) != NULL; number++) {
        char *word = base_string(slice_str(line));
        const char *value = text_value(word);
        int status = *value ? parse_line(ret, value, reason, sizeof reason) : 0;
        OPENSSL_cleanse(word, strlen(word));
        free(word);
        if (status < 0) {
            snprintf(error, error_size, "line %u: %s", number, reason);
            return status;
        }
    }
    if (ret->count > 0)
        return 0;
    snprintf(error, error_size, "the file contains no secret; `toystore secret` generates one");
    return -EINVAL;
}

/* Rejects a file that others can access or its group can write. The group may read it, so that a
 * service can use a file that root has written. */
static int check_mode(const char *path, char *error, size_t error_size)
{
    struct stat st;
    if (stat(path, &st) < 0) {
        int status = -errno;
        snprintf(error, error_size, "%s", strerror(-status));
        return status;
    }
    if (S_ISREG(st.st_mode) && (st.st_mode & 0027) != 0) {
        snprintf(error, error_size, "other users can read or change it; run chmod g-w,o= %s", path);
        return -EPERM;
    }
    return 0;
}

int secrets_read(const char *path, struct secrets *ret, char *error, size_t error_size)
{
    char reason[300], *text = NULL;
    int status = check_mode(path, reason, sizeof reason);
    if (status == 0)
        status = text_read(path, &text, reason, sizeof reason);
    if (status == 0)
        status = secrets_parse(text, ret, reason, sizeof reason);
    if (status < 0)
        snprintf(error, error_size, "--secret-file %s: %s", path, reason);
    if (text)
        OPENSSL_cleanse(text, strlen(text));
    free(text);
    return status;
}

/* Encodes the low six bits of each byte as one character. */
static void encode_text(const uint8_t *bytes, size_t size, char *ret)
{
    static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
    for (size_t i = 0; i < size; i++)
        ret[i] = digits[bytes[i] & 63];
    ret[size] = '\0';
}

int secret_new(char *ret, size_t size)
{
    uint8_t bytes[43]; /* 258 bits in all */
    if (size <= sizeof bytes || getrandom(bytes, sizeof bytes, 0) != sizeof bytes)
        return -EIO;
    encode_text(bytes, sizeof bytes, ret);
    return 0;
}

static OSSL_PARAM bytes_param(const char *name, struct slice bytes)
{
    union {
        const uint8_t *bytes;
        void *memory;
    } data = {.bytes = bytes.data}; /* OpenSSL only reads it */
    return OSSL_PARAM_construct_octet_string(name, data.memory, bytes.size);
}

bool secret_derive(const char *secret, const char *purpose, struct slice salt, uint8_t *ret,
                   size_t size)
{
    char digest[] = "SHA256";
    OSSL_PARAM params[5] = {OSSL_PARAM_construct_utf8_string(OSSL_KDF_PARAM_DIGEST, digest, 0),
                            bytes_param(OSSL_KDF_PARAM_KEY, slice_str(secret)),
                            bytes_param(OSSL_KDF_PARAM_INFO, slice_str(purpose)),
                            salt.size ? bytes_param(OSSL_KDF_PARAM_SALT, salt)
                                      : OSSL_PARAM_construct_end(),
                            OSSL_PARAM_construct_end()};
    EVP_KDF *kdf = EVP_KDF_fetch(NULL, "HKDF", NULL);
    EVP_KDF_CTX *context = kdf ? EVP_KDF_CTX_new(kdf) : NULL;
    bool good = context && EVP_KDF_derive(context, ret, size, params) == 1;
    EVP_KDF_CTX_free(context);
    EVP_KDF_free(kdf);
    return good;
}

static char *derive_text(const char *secret, const char *purpose, struct slice salt)
{
    uint8_t bytes[24];
    if (!secret_derive(secret, purpose, salt, bytes, sizeof bytes))
        return NULL;
    char *password = base_alloc(sizeof bytes + 1);
    encode_text(bytes, sizeof bytes, password);
    return password;
}

char *secret_password(const char *secret)
{
    return derive_text(secret, "toystore http", slice_of(NULL, 0));
}

char *secret_of_rights(const char *secret)
{
    return derive_text(secret, "toystore rights", slice_of(NULL, 0));
}

char *scope_password(const char *secret_of_rights, struct slice name)
{
    return derive_text(secret_of_rights, "toystore right", name);
}
