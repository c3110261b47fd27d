/* datagram_encryption: authenticated encryption of datagrams. Each process derives its own key from
 * the secret and a salt that it sends along, and numbers its datagrams, so no key and nonce are
 * used twice.
 *
 *     0xc1 | salt, 16 | number, 8 | the datagram, encrypted | tag, 16
 *
 * Replays are harmless, even years later: gossip is ordered by numbers that only grow, so an old
 * datagram is recognized as outdated. */
#include "secret/credentials_priv.h"

#include "base/byte_order.h"

#include <openssl/evp.h>
#include <sys/random.h>

enum { MAGIC = 0xc1, NUMBER_SIZE = 8, TAG_SIZE = 16, NONCE_SIZE = 12 };
enum { HEAD_SIZE = 1 + SEAL_SALT_SIZE + NUMBER_SIZE };

static_assert(SEAL_OVERHEAD == HEAD_SIZE + TAG_SIZE, "credentials.h says it");

static bool derive_key(const char *secret, const uint8_t *salt, uint8_t *ret)
{
    return secret_derive(secret, "toystore gossip", slice_of(salt, SEAL_SALT_SIZE), ret,
                         SEAL_KEY_SIZE);
}

bool seal_init(struct guard *guard)
{
    return getrandom(guard->salt, sizeof guard->salt, 0) == sizeof guard->salt &&
           derive_key(guard->secrets.texts[0], guard->salt, guard->key);
}

static void nonce_of(const uint8_t *head, uint8_t ret[NONCE_SIZE])
{
    memset(ret, 0, NONCE_SIZE - NUMBER_SIZE);
    memcpy(ret + NONCE_SIZE - NUMBER_SIZE, head + 1 + SEAL_SALT_SIZE, NUMBER_SIZE);
}

size_t seal(struct guard *guard, struct slice datagram, uint8_t *ret)
{
    uint8_t nonce[NONCE_SIZE], *body = ret + HEAD_SIZE;
    uint64_t number = ++guard->sealed;
    int size = 0, rest = 0;
    ret[0] = MAGIC;
    memcpy(ret + 1, guard->salt, SEAL_SALT_SIZE);
    store_le(ret + 1 + SEAL_SALT_SIZE, number, NUMBER_SIZE);
    nonce_of(ret, nonce);
    EVP_CIPHER_CTX *context = EVP_CIPHER_CTX_new();
    bool good = context &&
                EVP_EncryptInit_ex(context, EVP_aes_128_gcm(), NULL, guard->key, nonce) == 1 &&
                EVP_EncryptUpdate(context, NULL, &size, ret, HEAD_SIZE) == 1 &&
                EVP_EncryptUpdate(context, body, &size, datagram.data, (int)datagram.size) == 1 &&
                EVP_EncryptFinal_ex(context, body + size, &rest) == 1 &&
                EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_GCM_GET_TAG, TAG_SIZE, body + size) == 1;
    EVP_CIPHER_CTX_free(context);
    return good ? (size_t)(HEAD_SIZE + size + TAG_SIZE) : 0;
}

bool is_sealed(struct slice datagram)
{
    return datagram.size >= SEAL_OVERHEAD && datagram.data[0] == MAGIC;
}

static bool unseal_with(const uint8_t *key, struct slice sealed, uint8_t *ret)
{
    uint8_t nonce[NONCE_SIZE], tag[TAG_SIZE];
    size_t size = sealed.size - SEAL_OVERHEAD;
    int got = 0, rest = 0;
    memcpy(tag, sealed.data + HEAD_SIZE + size, TAG_SIZE);
    nonce_of(sealed.data, nonce);
    EVP_CIPHER_CTX *context = EVP_CIPHER_CTX_new();
    bool good = context && EVP_DecryptInit_ex(context, EVP_aes_128_gcm(), NULL, key, nonce) == 1 &&
                EVP_DecryptUpdate(context, NULL, &got, sealed.data, HEAD_SIZE) == 1 &&
                EVP_DecryptUpdate(context, ret, &got, sealed.data + HEAD_SIZE, (int)size) == 1 &&
                EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_GCM_SET_TAG, TAG_SIZE, tag) == 1 &&
                EVP_DecryptFinal_ex(context, ret + got, &rest) == 1;
    EVP_CIPHER_CTX_free(context);
    return good;
}

ssize_t unseal(const struct guard *guard, struct slice sealed, uint8_t *ret)
{
    uint8_t key[SEAL_KEY_SIZE];
    if (!is_sealed(sealed))
        return -EBADMSG;
    for (unsigned i = 0; i < guard->secrets.count; i++)
        if (derive_key(guard->secrets.texts[i], sealed.data + 1, key) &&
            unseal_with(key, sealed, ret))
            return (ssize_t)(sealed.size - SEAL_OVERHEAD);
    return -EBADMSG;
}
