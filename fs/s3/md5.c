/* md5: see md5.h. The compiler maps the vectors to SSE2 or NEON, or to AVX-512 if the CPU has it.
 */
#include "s3/md5.h"

#include <endian.h>

enum { BLOCK_WORDS = 16 };

/* The same word of each stream. */
typedef uint32_t lanes __attribute__((vector_size(MD5_LANES * sizeof(uint32_t))));

/* ---- the block function ---- */

static const uint32_t sines[64] = {
    0xd76aa478, 0xe8c7b756, 0x242070db, 0xc1bdceee, 0xf57c0faf, 0x4787c62a, 0xa8304613, 0xfd469501,
    0x698098d8, 0x8b44f7af, 0xffff5bb1, 0x895cd7be, 0x6b901122, 0xfd987193, 0xa679438e, 0x49b40821,
    0xf61e2562, 0xc040b340, 0x265e5a51, 0xe9b6c7aa, 0xd62f105d, 0x02441453, 0xd8a1e681, 0xe7d3fbc8,
    0x21e1cde6, 0xc33707d6, 0xf4d50d87, 0x455a14ed, 0xa9e3e905, 0xfcefa3f8, 0x676f02d9, 0x8d2a4c8a,
    0xfffa3942, 0x8771f681, 0x6d9d6122, 0xfde5380c, 0xa4beea44, 0x4bdecfa9, 0xf6bb4b60, 0xbebfbc70,
    0x289b7ec6, 0xeaa127fa, 0xd4ef3085, 0x04881d05, 0xd9d4d039, 0xe6db99e5, 0x1fa27cf8, 0xc4ac5665,
    0xf4292244, 0x432aff97, 0xab9423a7, 0xfc93a039, 0x655b59c3, 0x8f0ccc92, 0xffeff47d, 0x85845dd1,
    0x6fa87e4f, 0xfe2ce6e0, 0xa3014314, 0x4e0811a1, 0xf7537e82, 0xbd3af235, 0x2ad7d2bb, 0xeb86d391};
static const uint8_t rotations[4][4] = {
    {7, 12, 17, 22}, {5, 9, 14, 20}, {4, 11, 16, 23}, {6, 10, 15, 21}};

/* Returns the index of the block's word that a step adds. */
static inline unsigned word_of_step(unsigned step)
{
    static const uint8_t first[4] = {0, 1, 5, 0}, stride[4] = {1, 5, 3, 7};
    return (first[step / 16] + stride[step / 16] * step) % BLOCK_WORDS;
}

/* Keeps the compiler from moving a term of `sum` behind the terms that are added later. Those wait
 * for the previous step, and each operation after them costs a fifth of the speed. */
#define KEEP_WORD(sum) __asm__("" : "+r"(sum))
#if defined(__x86_64__)
#define KEEP_LANES(sum) __asm__("" : "+v"(sum))
#else
#define KEEP_LANES(sum) ((void)0)
#endif

/* Adds the block `words` to `state`. Both are arrays of `type`, which is uint32_t or `lanes`. Only
 * `b` comes from the previous step, so each formula uses it as late as possible. */
#define ADD_BLOCK(type, keep, state, words)                                                        \
    do {                                                                                           \
        type a = (state)[0], b = (state)[1], c = (state)[2], d = (state)[3];                       \
        _Pragma("GCC unroll 64") for (unsigned step = 0; step < 64; step++)                        \
        {                                                                                          \
            unsigned round = step / 16, bits = rotations[round][step % 4];                         \
            type sum = a + sines[step] + (words)[word_of_step(step)];                              \
            if (round == 1)                                                                        \
                sum += c & ~d;                                                                     \
            keep(sum);                                                                             \
            sum += round == 0   ? d ^ (b & (c ^ d))                                                \
                   : round == 1 ? b & d                                                            \
                   : round == 2 ? b ^ (c ^ d)                                                      \
                                : c ^ (b | ~d);                                                    \
            a = d;                                                                                 \
            d = c;                                                                                 \
            c = b;                                                                                 \
            b += sum << bits | sum >> (32 - bits);                                                 \
        }                                                                                          \
        (state)[0] += a;                                                                           \
        (state)[1] += b;                                                                           \
        (state)[2] += c;                                                                           \
        (state)[3] += d;                                                                           \
    } while (0)

static void add_blocks(struct md5 *md5, const uint8_t *data, size_t blocks)
{
    uint32_t state[4], words[BLOCK_WORDS];
    memcpy(state, md5->state, sizeof state);
    for (; blocks > 0; blocks--, data += MD5_BLOCK_SIZE) {
        memcpy(words, data, sizeof words);
        for (size_t i = 0; i < BLOCK_WORDS; i++)
            words[i] = le32toh(words[i]);
        ADD_BLOCK(uint32_t, KEEP_WORD, state, words);
    }
    memcpy(md5->state, state, sizeof state);
}

static inline lanes load_words(const uint8_t *data)
{
    lanes w;
    memcpy(&w, data, sizeof w);
    return (lanes){le32toh(w[0]), le32toh(w[1]), le32toh(w[2]), le32toh(w[3])};
}

/* Exchanges the rows and the columns of a matrix. */
static inline void transpose(lanes m[4])
{
    lanes low01 = {m[0][0], m[1][0], m[0][1], m[1][1]},
          high01 = {m[0][2], m[1][2], m[0][3], m[1][3]};
    lanes low23 = {m[2][0], m[3][0], m[2][1], m[3][1]},
          high23 = {m[2][2], m[3][2], m[2][3], m[3][3]};
    m[0] = (lanes){low01[0], low01[1], low23[0], low23[1]};
    m[1] = (lanes){low01[2], low01[3], low23[2], low23[3]};
    m[2] = (lanes){high01[0], high01[1], high23[0], high23[1]};
    m[3] = (lanes){high01[2], high01[3], high23[2], high23[3]};
}

/* Adds `blocks` blocks of each input. Spare lanes repeat an input, and their result is dropped. */
__attribute__((always_inline)) static inline void lanes_add_blocks(const struct md5_input *inputs,
                                                                   size_t count, size_t blocks)
{
    const uint8_t *data[MD5_LANES];
    lanes state[4], words[BLOCK_WORDS];
    for (size_t lane = 0; lane < MD5_LANES; lane++) {
        data[lane] = inputs[lane % count].data.data;
        memcpy(&state[lane], inputs[lane % count].md5->state, sizeof(lanes));
    }
    transpose(state);
    for (size_t at = 0; at < blocks * MD5_BLOCK_SIZE; at += MD5_BLOCK_SIZE) {
#pragma GCC unroll 4
        for (size_t i = 0; i < BLOCK_WORDS; i += MD5_LANES) {
#pragma GCC unroll 4
            for (size_t lane = 0; lane < MD5_LANES; lane++)
                words[i + lane] = load_words(data[lane] + at + i * sizeof(uint32_t));
            transpose(words + i);
        }
        ADD_BLOCK(lanes, KEEP_LANES, state, words);
    }
    transpose(state);
    for (size_t lane = 0; lane < count; lane++)
        memcpy(inputs[lane].md5->state, &state[lane], sizeof(lanes));
}

#if defined(__x86_64__) && !defined(MD5_WITHOUT_AVX512) /* a test defines it */

/* AVX-512 has one instruction for a rotation, and one for each round's formula. */
__attribute__((target("avx512vl"))) static void avx512_add_blocks(const struct md5_input *inputs,
                                                                  size_t count, size_t blocks)
{
    lanes_add_blocks(inputs, count, blocks);
}

#endif

static void add_blocks_together(const struct md5_input *inputs, size_t count, size_t blocks)
{
    if (count == 1)
        add_blocks(inputs->md5, inputs->data.data, blocks);
#if defined(__x86_64__) && !defined(MD5_WITHOUT_AVX512)
    else if (__builtin_cpu_supports("avx512vl"))
        avx512_add_blocks(inputs, count, blocks);
#endif
    else
        lanes_add_blocks(inputs, count, blocks);
}

/* ---- streams ---- */

void md5_begin(struct md5 *md5)
{
    *md5 = (struct md5){.state = {0x67452301, 0xefcdab89, 0x98badcfe, 0x10325476}};
}

static void consume(struct md5_input *input, size_t size)
{
    input->md5->size += size;
    input->data = slice_of(input->data.data + size, input->data.size - size);
}

/* Moves input into the partial block, unless the input begins with a whole block of the stream. */
static void fill_partial(struct md5_input *input)
{
    size_t filled = input->md5->size % MD5_BLOCK_SIZE;
    size_t size = min_size(input->data.size, MD5_BLOCK_SIZE - filled);
    if (size == 0 || size == MD5_BLOCK_SIZE)
        return;
    memcpy(input->md5->partial + filled, input->data.data, size);
    if (filled + size == MD5_BLOCK_SIZE)
        add_blocks(input->md5, input->md5->partial, 1);
    consume(input, size);
}

void md5_add_together(const struct md5_input *inputs, size_t count)
{
    struct md5_input open[MD5_LANES];
    assert(count <= MD5_LANES);
    for (size_t i = 0; i < count; i++) {
        open[i] = inputs[i];
        fill_partial(&open[i]);
    }
    for (;;) { /* each turn finishes the shortest input */
        size_t left = 0, blocks = SIZE_MAX;
        for (size_t i = 0; i < count; i++) {
            if (open[i].data.size < MD5_BLOCK_SIZE) {
                fill_partial(&open[i]);
                continue;
            }
            blocks = min_size(blocks, open[i].data.size / MD5_BLOCK_SIZE);
            open[left++] = open[i];
        }
        count = left;
        if (count == 0)
            return;
        add_blocks_together(open, count, blocks);
        for (size_t i = 0; i < count; i++)
            consume(&open[i], blocks * MD5_BLOCK_SIZE);
    }
}

void md5_add(struct md5 *md5, struct slice data)
{
    md5_add_together(&(struct md5_input){md5, data}, 1);
}

void md5_end(struct md5 *md5, uint8_t ret[MD5_SIZE])
{
    static const uint8_t padding[MD5_BLOCK_SIZE] = {0x80};
    uint64_t bits = htole64(md5->size * 8);
    md5_add(md5, slice_of(padding, MD5_BLOCK_SIZE - (md5->size + sizeof bits) % MD5_BLOCK_SIZE));
    md5_add(md5, slice_of(&bits, sizeof bits));
    for (size_t i = 0; i < MD5_SIZE; i++)
        ret[i] = (uint8_t)(md5->state[i / 4] >> i % 4 * 8);
}
