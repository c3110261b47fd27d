/* md5: the MD5 digest (RFC 1321), which is the ETag of every upload.
 *
 * Each step of MD5 needs the result of the previous one, so one stream leaves most of a core idle.
 * Vector registers hash MD5_LANES streams in little more than the time of one. OpenSSL has no
 * interface for that. */
#ifndef TOYSTORE_FS_S3_MD5_H
#define TOYSTORE_FS_S3_MD5_H

#include "base/base.h"

enum { MD5_SIZE = 16, MD5_BLOCK_SIZE = 64, MD5_LANES = 4 };

struct md5 {
    uint32_t state[4];
    uint64_t size;                   /* bytes of input so far */
    uint8_t partial[MD5_BLOCK_SIZE]; /* the input after the last whole block */
};

void md5_begin(struct md5 *md5);
void md5_add(struct md5 *md5, struct slice data);
void md5_end(struct md5 *md5, uint8_t ret[MD5_SIZE]);

struct md5_input {
    struct md5 *md5;
    struct slice data;
};

/* Like md5_add() for each of up to MD5_LANES inputs, which must belong to different streams. */
void md5_add_together(const struct md5_input *inputs, size_t count);

#endif
