/* expiring.c - names the certificates that expire within 30 days. A short-lived one always does, and is renewed routinely.
 * So this is only a note, until the last tenth of the certificate's lifetime. */
#include "observe/doctor/expiring.h"

#include <time.h>
#include "observe/certificates.h"

enum { NOTE_S = 30 * 24 * 60 * 60, LIFETIME_PARTS = 10 };

/* Begins a note or a finding. False: there is none. */
static bool validity_begin(struct esi_finding *finding, struct esi_validity validity, int64_t now_s)
{
    const int64_t left_s = validity.end_s - now_s;
    if (!validity.end_s || left_s > NOTE_S)
        return false;
    if (left_s <= (validity.end_s - validity.start_s) / LIFETIME_PARTS)
        return esi_finding_begin(finding, "certificate");
    return esi_finding_begin_note(finding, "certificate");
}

static void validity_report(struct esi_finding *finding, const char *subject, const char *listener,
                            struct esi_validity validity, const char *advice)
{
    const int64_t now_s = time(NULL);
    if (!validity_begin(finding, validity, now_s))
        return;
    const time_t end_s = validity.end_s;
    struct tm end = {0};
    char date[32] = "";
    (void)gmtime_r(&end_s, &end); /* a certificate's year has four digits, so both succeed */
    (void)strftime(date, sizeof date, "%Y-%m-%d %H:%M UTC", &end);
    esi_finding_print(finding, "%s of the %s%s %s at %s.", subject, listener ? "listener " : "cluster",
                      listener ? listener : "", end_s < now_s ? "expired" : "expires", date);
    esi_finding_end(finding, 1, advice, "metrics", "");
}

static void certificate_report(void *finding, const char *listener, struct esi_certificate_times times)
{
    static const char reload[] = "Replace the files, and run `engset call NODE PROCESS reload` for the "
                                 "listener, which `engset tree` shows.";
    validity_report(finding, "The certificate", listener, times.own,
                    listener ? reload : "Replace it and its key. The node needs no restart.");
    validity_report(finding, "The certificate of an authority", listener, times.issuer,
                    listener ? reload
                             : "Append a new authority to the old one on all nodes, and then replace their "
                               "certificates. They need no restart.");
}

void esi_doctor_report_certificates(struct esi_finding *finding)
{
    if (!esi_doctor_is_expected_by_any("certificate"))
        esi_certificates_visit(certificate_report, finding);
}
