/* loan.c - keeps the copies into which the variables of a lookup point. */
#include "table/loan.h"

#include "proc/mailbox/block.h"
#include "proc/process/borrowers.h"
#include "proc/process/charge.h"
#include "proc/process/end_state.h"
#include "proc/process/own.h"
#include "proc/schedule/schedule.h"

/* A loan of the same size as the last one changes nothing. */
static inline void loans_set_charge(struct esi_process *self, struct esi_loans *loans, size_t bytes)
{
    if (bytes != loans->charged_bytes)
        esi_memory_charge_self(self, ESI_CHARGE_LOANS, (int64_t)bytes - (int64_t)loans->charged_bytes);
    loans->charged_bytes = bytes;
}

static void loans_free(struct esi_loans *loans)
{
    if (loans->current)
        esi_message_free(loans->current);
    if (loans->expired)
        esi_message_free(loans->expired);
    esi_attachment_free(loans, sizeof *loans);
}

static void loans_destroy(void *loans)
{
    struct esi_process *self = esi_enter();
    loans_set_charge(self, loans, 0); /* of a lookup in another destructor */
    loans_free(loans);
    esi_leave();
}

static void loans_ended(struct esi_process *self, struct esi_attachment *attachment, es_term reason)
{
    (void)reason;
    loans_set_charge(self, (struct esi_loans *)attachment, 0);
    if (!esi_is_zombie(self) || esi_process_was_stranded(self)) {
        loans_free((struct esi_loans *)attachment);
        return;
    }
    /* Its code, or that of a borrower, still runs. Without memory the values are never freed. */
    const es_err error = esi_own_last(self, attachment, loans_destroy);
    (void)error;
}

struct esi_loans *esi_loans_search(struct esi_process *self)
{
    static const struct esi_attachment_kind kind = {"table_loans", ESI_ATTACHMENT_TABLE_LOANS, loans_ended};
    struct esi_loans *loans = (struct esi_loans *)esi_attachment_find(self, kind.order, 0);
    if (loans)
        return loans;
    loans = esi_attachment_new(sizeof *loans);
    if (loans)
        esi_attachment_insert(self, &loans->attachment, &kind, 0);
    return loans;
}

void esi_loans_expire_slow(struct esi_loans *loans)
{
    if (loans->expired) /* a call has failed, and a terminate hook runs */
        esi_message_end_here(loans->expired);
    loans->expired = loans->current;
    loans->current = NULL;
}

void esi_loans_free_expired_slow(struct esi_loans *loans)
{
    struct esi_process *self = esi_enter_here();
    esi_assert(loans->expired);
    if (!loans->current)
        loans_set_charge(self, loans, 0);
    esi_message_end_here(loans->expired);
    loans->expired = NULL;
    esi_leave_here();
}

void esi_loans_lend(struct esi_process *self, struct esi_loans *loans, struct esi_message *copy)
{
    if (loans->current)
        esi_message_end_here(loans->current);
    loans->current = copy;
    loans_set_charge(self, loans, copy->size_bytes);
    esi_memory_enforce(self);
}
