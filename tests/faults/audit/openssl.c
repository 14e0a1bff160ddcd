/* openssl.c - the audit of libcrypto.so.3 and libssl.so.3. Threads share a key, a certificate, a store and
 * two contexts. */
#include <openssl/conf.h>
#include <openssl/err.h>
#include <openssl/hmac.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/sha.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include "audit.h"

static const unsigned char secret[256] = "secret";
static EVP_PKEY *key;
static X509 *certificate;
static X509_STORE *store;
static SSL_CTX *server, *client;

void audit_start(void)
{
    key = EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-256");
    certificate = X509_new();
    X509_NAME *name = X509_get_subject_name(certificate);
    X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_ASC, (const unsigned char *)"audit", -1, -1, 0);
    X509_set_issuer_name(certificate, name);
    X509_gmtime_adj(X509_getm_notBefore(certificate), -3600);
    X509_gmtime_adj(X509_getm_notAfter(certificate), 3600);
    X509_set_pubkey(certificate, key);
    X509_sign(certificate, key, EVP_sha256());

    server = SSL_CTX_new(TLS_server_method());
    SSL_CTX_use_certificate(server, certificate);
    SSL_CTX_use_PrivateKey(server, key);
    client = SSL_CTX_new(TLS_client_method());
    SSL_CTX_set_verify(client, SSL_VERIFY_PEER, NULL);
    store = SSL_CTX_get_cert_store(client);
    X509_STORE_add_cert(store, certificate);
}

static EVP_MD_CTX *digest_new(const EVP_MD *type)
{
    EVP_MD_CTX *digest = EVP_MD_CTX_new();
    EVP_DigestInit(digest, type);
    return digest;
}

static EVP_MD_CTX *signer_new(void)
{
    EVP_MD_CTX *signer = EVP_MD_CTX_new();
    EVP_DigestSignInit(signer, NULL, EVP_sha256(), NULL, key);
    return signer;
}

static EVP_CIPHER_CTX *cipher_new(const EVP_CIPHER *type)
{
    EVP_CIPHER_CTX *cipher = EVP_CIPHER_CTX_new();
    EVP_EncryptInit(cipher, type, secret, secret);
    return cipher;
}

/* Returns a client that has completed its handshake with `*peer`, or NULL. */
static SSL *connection_new(SSL **peer)
{
    SSL *own = SSL_new(client);
    BIO *ends[2];
    *peer = SSL_new(server);
    BIO_new_bio_pair(&ends[0], 0, &ends[1], 0);
    SSL_set_bio(own, ends[0], ends[0]);
    SSL_set_bio(*peer, ends[1], ends[1]);
    SSL_connect(own);
    SSL_accept(*peer);
    return SSL_connect(own) == 1 && SSL_accept(*peer) == 1 ? own : NULL;
}

const char *audit_check(void)
{
    unsigned char out[128];
    CHECK(SHA256((const unsigned char *)"abc", 3, out) && memcmp(out, "\xba\x78\x16\xbf", 4) == 0);
    CHECK(
        HMAC(EVP_sha256(), "Jefe", 4, (const unsigned char *)"what do ya want for nothing?", 28, out, NULL));
    CHECK(memcmp(out, "\x5b\xdc\xc1\x46", 4) == 0); /* RFC 4231, case 2 */
    CHECK(RAND_bytes(out, 32) == 1);
    CHECK(OBJ_txt2nid("commonName") == NID_commonName);
    CHECK(X509_verify(certificate, key) == 1);
    CHECK(X509_STORE_add_cert(store, certificate) == 1);

    SSL *peer, *own = connection_new(&peer);
    CHECK(own && SSL_write(own, "text", 4) == 4);
    CHECK(SSL_read(peer, out, sizeof out) == 4 && memcmp(out, "text", 4) == 0);
    SSL_free(own);
    SSL_free(peer);
    return NULL;
}

void audit_call(struct bad_call *call)
{
    unsigned char out[1024];
    size_t size = sizeof out;
    int number;
    SSL *peer;
    BAD(SHA256(NIL, 5, out));
    ASSEMBLY(SHA256(NIL, 500, out));
    ASSEMBLY(SHA512(NIL, 500, out));
    ASSEMBLY(SHA1(NIL, 500, out));
    BAD(EVP_DigestUpdate(NIL, secret, 9));
    ASSEMBLY(EVP_DigestUpdate(digest_new(EVP_md5()), NIL, 500));
    BAD(EVP_DigestFinal(digest_new(EVP_sha256()), NIL, NULL));
    BAD(HMAC(EVP_sha256(), secret, 9, NIL, 9, out, NULL));
    BAD(HMAC(EVP_sha256(), FIELD, 9, secret, 9, out, NULL));
    BAD(PKCS5_PBKDF2_HMAC("word", 4, secret, 9, 1, EVP_sha256(), 32, NIL));
    BAD(EVP_EncryptInit_ex(NIL, EVP_aes_256_gcm(), NULL, secret, secret));
    ASSEMBLY(EVP_EncryptUpdate(cipher_new(EVP_aes_256_gcm()), out, &number, FIELD, 500));
    ASSEMBLY(EVP_EncryptUpdate(cipher_new(EVP_aes_256_cbc()), FIELD, &number, secret, 256));
    ASSEMBLY(EVP_EncryptUpdate(cipher_new(EVP_chacha20_poly1305()), out, &number, FIELD, 500));
    LOCKED(RAND_bytes(FIELD, 32));
    BAD(EVP_EncodeBlock(out, NIL, 30));
    BAD(EVP_DecodeBlock(NIL, (const unsigned char *)"dGV4dA==", 8));
    BAD(CRYPTO_memcmp(NIL, secret, 9));
    BAD(EVP_DigestSign(signer_new(), out, &size, FIELD, 9));
    BAD(EVP_DigestSign(signer_new(), out, NIL, secret, 9));
    BAD(EVP_PKEY_get_id(NIL));
    BAD(EVP_PKEY_get_raw_public_key(NIL, out, &size));
    LOCKED(EVP_MD_fetch(NULL, FIELD, NULL));
    LOCKED(EVP_MD_fetch(NULL, "SHA256", FIELD));
    LOCKED(EVP_get_digestbyname(FIELD));
    LOCKED(OBJ_txt2nid(NIL));
    LOCKED(CONF_modules_load_file(FIELD, NULL, 0));
    BAD(BN_bn2hex(NIL));
    BAD(BN_bin2bn(FIELD, 9, NULL));
    BAD(BIO_puts(BIO_new(BIO_s_mem()), NIL));
    BAD(ERR_error_string_n(1, NIL, 99));
    BAD(d2i_X509(NULL, NIL, 9));
    BAD(i2d_X509(certificate, FIELD));
    BAD(PEM_read_bio_X509(BIO_new_mem_buf(FIELD, 99), NULL, NULL, NULL));
    BAD(X509_get_subject_name(NIL));
    BAD(X509_verify(NIL, key));
    BAD(X509_check_host(NIL, "audit", 0, 0, NULL));
    BAD(X509_check_host(certificate, FIELD, 0, 0, NULL));
    BAD(X509_digest(certificate, EVP_sha256(), NIL, NULL));
    LOCKED(X509_STORE_add_cert(store, FIELD));
    BAD(SSL_new(FIELD));
    BAD(SSL_set_fd(FIELD, 0));
    BAD(SSL_read(FIELD, out, 9));
    BAD(SSL_write(connection_new(&peer), FIELD, 9));
    BAD(SSL_set_tlsext_host_name(SSL_new(client), FIELD));
    BAD(SSL_CTX_use_certificate(NIL, certificate));
    BAD(SSL_CTX_set_cipher_list(server, FIELD));
    BAD(SSL_CTX_set_session_id_context(server, NIL, 9));
    BAD(SSL_CTX_set_alpn_protos(client, FIELD, 9));
}
