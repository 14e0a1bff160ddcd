/* chan_cache.c - two threads want the cache of free channels of one scheduler, as its holder and a trim do
 * (chan/slab.c): one of them goes without it. */
#include "explorer.h"
#include "stage.h"

#include "chan/chan.h"

static struct esi_chan *taken[2];

static void set_up(void)
{
    stage_open(1, 1);
    esi_worker_become(stage_worker(0));
    explore_expect(esi_chan_take_free() != NULL); /* fills the cache */
    esi_worker_become(NULL);
}

static void takes_0(void)
{
    esi_worker_become(stage_worker(0));
    taken[0] = esi_chan_take_free();
}

static void takes_1(void)
{
    esi_worker_become(stage_worker(0));
    taken[1] = esi_chan_take_free();
}

static void each_has_its_own(void)
{
    explore_expect(taken[0] != NULL);
    explore_expect(taken[1] != NULL);
    explore_expect(taken[0] != taken[1]);
}

static const struct explore_script scripts[] = {
    {"no free channel is taken twice", set_up, {takes_0, takes_1}, each_has_its_own, 0},
};

int main(int argc, char **argv)
{
    return explore_main(argc, argv, scripts, sizeof scripts / sizeof *scripts);
}
