/* libsodium.c - the audit of libsodium.so.23. Threads share the generator of random numbers, and a pair of
 * keys. */
#include <sodium.h>
#include "audit.h"

static const unsigned char secret[512] = "secret";
static unsigned char public_key[crypto_sign_PUBLICKEYBYTES], private_key[crypto_sign_SECRETKEYBYTES];

void audit_start(void)
{
    sodium_init();
    crypto_sign_keypair(public_key, private_key);
}

const char *audit_check(void)
{
    unsigned char out[128], back[128], nonce[crypto_secretbox_NONCEBYTES];
    CHECK(sodium_init() == 1);
    CHECK(crypto_hash_sha256(out, (const unsigned char *)"abc", 3) == 0 &&
          memcmp(out, "\xba\x78\x16\xbf", 4) == 0);
    randombytes_buf(nonce, sizeof nonce);
    CHECK(crypto_secretbox_easy(out, secret, 7, nonce, secret) == 0);
    CHECK(crypto_secretbox_open_easy(back, out, 7 + crypto_secretbox_MACBYTES, nonce, secret) == 0);
    CHECK(memcmp(back, "secret", 7) == 0);
    CHECK(crypto_sign_detached(out, NULL, secret, 7, private_key) == 0);
    CHECK(crypto_sign_verify_detached(out, secret, 7, public_key) == 0);
    return NULL;
}

void audit_call(struct bad_call *call)
{
    unsigned char out[1024];
    BAD(crypto_hash_sha256(out, NIL, 500));
    BAD(crypto_generichash(out, 32, FIELD, 500, NULL, 0));
    BAD(crypto_auth(out, secret, 9, NIL));
    BAD(crypto_auth_verify(NIL, secret, 9, secret));
    BAD(crypto_secretbox_easy(out, secret, 9, secret, NIL));
    BAD(crypto_secretbox_easy(out, NIL, 9, secret, secret));
    BAD(crypto_secretbox_open_easy(out, NIL, 500, secret, secret));
    BAD(crypto_aead_xchacha20poly1305_ietf_encrypt(out, NULL, NIL, 500, NULL, 0, NULL, secret, secret));
    BAD(crypto_box_seal(out, secret, 9, NIL));
    BAD(crypto_sign_detached(out, NULL, secret, 9, NIL));
    BAD(crypto_sign_detached(out, NULL, NIL, 9, private_key));
    BAD(crypto_sign_verify_detached(NIL, secret, 9, public_key));
    BAD(crypto_kdf_derive_from_key(out, 32, 1, NIL, secret));
    BAD(crypto_pwhash_str(NIL, "word", 4, crypto_pwhash_OPSLIMIT_MIN, crypto_pwhash_MEMLIMIT_MIN));
    BAD(crypto_pwhash_str_verify(NIL, "word", 4));
    BAD(sodium_bin2hex((char *)out, 99, NIL, 9));
    BAD(sodium_base642bin(out, 99, NIL, 8, NULL, NULL, NULL, sodium_base64_VARIANT_ORIGINAL));
    BAD(sodium_memcmp(NIL, secret, 9));
    BAD(sodium_memzero(NIL, 9));
}
