#!/usr/bin/env python3
"""test_channels.py BUILD - values of channels and conversations that pass from one version of a module to another."""
import functools
import pathlib
import tempfile

import release_node
import os_process

OLD, NEW = '250 for 7, fee 0', '250 for 7, fee 3'
ARGUMENTS = 'u32 shop, u32 desk'


@functools.cache
def till(arguments: str) -> tuple[str, ...]:
    """Compiles a contract whose message Pay begins with `arguments`. Returns the flags for a module that uses it."""
    folder = pathlib.Path(tempfile.mkdtemp(dir=release_node.SCRATCH.name))
    (folder / 'till.contract').write_text(f'''object payment from "payment.h";
        contract till {{
            in Pay({arguments}, move object payment slip);
            out Paid();
            forever state Open {{ Pay? -> Asked; }}
            forever state Asked {{ Paid! -> Open; }}
        }}''')
    os_process.run(release_node.ENGSET, 'contract', 'till.contract', cwd=folder)
    return '-DTILL', f'-I{folder}', f'-I{release_node.FIXTURES}', str(folder / 'till.c')


class Channels(release_node.Node):
    def upgrade(self, layout: int) -> None:
        self.build(1, 'payments.c')
        self.build(2, 'payments.c', f'-DLAYOUT={layout}')
        self.start()
        self.assertEqual([self.ask('s', 'put') for _ in range(2)], [OLD, OLD])
        self.engset('upgrade', 'app', '2')

    def test_each_waiting_value_is_converted_from_the_layout_of_its_sender(self) -> None:
        self.upgrade(2)
        self.assertEqual([self.ask('s', request) for request in ('get', 'object', 'choose')], [OLD] * 3)
        self.assertEqual([self.ask('s', request) for request in ('put', 'put', 'get', 'get', 'object')], [NEW, NEW, OLD, NEW, NEW])
        self.engset('rollback', 'app')
        self.assertEqual([self.ask('s', request) for request in ('get', 'object')], [OLD] * 2)

    def test_a_new_server_meets_an_old_process(self) -> None:
        self.upgrade(2)
        self.assertEqual([self.ask('s', request) for request in ('echo', 'echo_by_alt')], ['251 for 7, fee 0'] * 2)

    def test_a_value_that_does_not_fit_ends_its_receiver(self) -> None:
        self.upgrade(3)
        self.assertIn('{bad_layout,payment}', self.ask('s', 'get'))
        self.soon(lambda: 'its field cents' in self.log())

    def test_a_plain_type_of_another_size_ends_its_user(self) -> None:
        self.upgrade(2)
        self.assertIn('{bad_layout,{size,4,8}}', self.ask('s', 'number'))

    def test_the_type_of_a_channel_in_a_state_may_change_only_if_the_channel_converts_it(self) -> None:
        for version, layout in ((1, 1), (2, 2), (3, 3)):
            self.build(version, 'payments.c', f'-DLAYOUT={layout}', '-DTYPED=payment')
        self.start()
        self.assertIn('typed[].cents changes', self.engset('upgrade', 'app', '3', status=1))
        self.build(4, 'payments.c', '-DLAYOUT=2', '-DTYPED=payment', '-DALIAS')
        self.assertIn('typed[].account changes', self.engset('upgrade', 'app', '4', status=1))
        self.engset('upgrade', 'app', '2')


class Conversations(release_node.Node):
    def upgrade(self, arguments: str) -> None:
        self.build(1, 'payments.c', *till(ARGUMENTS))
        self.build(2, 'payments.c', '-DLAYOUT=2', *till(arguments))
        self.start()
        self.assertEqual(self.ask('s', 'pay'), OLD)
        self.engset('upgrade', 'app', '2')

    def test_a_conversation_goes_on_and_releases_the_version_that_it_leaves(self) -> None:
        self.upgrade(ARGUMENTS)
        self.assertEqual([self.ask('s', request) for request in ('paid', 'pay', 'paid', 'pay')], [OLD, NEW, NEW, NEW])
        self.engset('rollback', 'app')
        self.assertEqual(self.ask('s', 'paid'), OLD)
        self.engset('purge', 'app')
        self.assertEqual([self.ask('s', request) for request in ('pay', 'paid')], [OLD, OLD])

    def test_an_argument_may_get_a_new_name(self) -> None:
        self.upgrade('u32 store, u32 desk')
        self.assertEqual(self.ask('s', 'paid'), OLD)

    def test_another_type_of_an_argument_is_a_changed_contract(self) -> None:
        self.upgrade('u64 shop, u32 desk')
        self.assertIn('contract_changed', self.ask('s', 'paid'))

    def test_swapped_arguments_are_a_changed_contract(self) -> None:
        self.upgrade('u32 desk, u32 shop')
        self.assertIn('contract_changed', self.ask('s', 'paid'))


if __name__ == '__main__':
    release_node.main()
