/* Continuation tokens. A token holds the last key of a page, so any node can continue, and a random
 * ID that all pages of one listing share. It grants nothing, and is therefore not signed. */
#ifndef TOYSTORE_FS_S3_BUCKET_CONTINUATION_TOKEN_H
#define TOYSTORE_FS_S3_BUCKET_CONTINUATION_TOKEN_H

#include "s3/name_validation.h"

enum { S3_TOKEN_ID_SIZE = 8, S3_TOKEN_TEXT_SIZE = 2 + 2 * (S3_TOKEN_ID_SIZE + S3_KEY_MAX) };

struct s3_token {
    uint8_t listing[S3_TOKEN_ID_SIZE];
    char key[S3_KEY_MAX + 1]; /* the last object key of the previous page; UTF-8, not empty */
};

void s3_token_format(const struct s3_token *token, char ret[S3_TOKEN_TEXT_SIZE]);
bool s3_token_parse(struct slice text, struct s3_token *ret);

#endif
