// services.js - the services of the node: their holders, votes and moves.
import { useQuery } from './api.js';
import * as format from './format.js';
import { html } from './libraries.js';
import { Badge, Card, State, Table, show } from './widgets.js';

function Holders({ kind, held, nodes = [] }) {
    const holders = nodes.filter(node => node.shards > 0);
    if (holders.length === 0)
        return held ? 'this node alone' : '–';
    return holders.map(node => html`
        <div>${node.name} ${kind === 'entities' && html`<span class="muted">${format.plural(node.shards, 'shard')}</span>`}</div>`);
}

function Members({ votes, nodes, evicted }) {
    return html`
        <${Badge} tone=${votes === nodes.length && votes > 0 ? 'good' : 'warning'}>${format.plural(nodes.length, 'member')}<//>
        ${nodes.filter(node => node.state !== 'active' || node.shards === 0).map(node => html`<div class="muted">${node.name} is ${node.state}</div>`)}
        ${evicted.map(node => html`<div class="muted">${node.name} was evicted ${Math.round(node.age_ms / 1000)} s ago</div>`)}`;
}

function Votes(service) {
    const { votes, majority, nodes, is_client: isClient } = service;
    if (service.is_elastic)
        return Members(service);
    if (!majority || isClient)
        return '–';
    const tone = votes > majority ? 'good' : votes === majority ? 'warning' : 'bad';
    return html`
        <${Badge} tone=${tone}>${votes} of ${nodes.length}<//>
        ${nodes.filter(node => !node.is_voter).map(node => html`<div class="muted">none from ${node.name}</div>`)}`;
}

const COLUMNS = [
    {
        title: 'Service',
        cell: service => html`<b>${service.name}</b> ${service.is_drained && html`<${Badge} tone="warning">drained here<//>`}`,
    },
    { title: 'State', cell: State },
    { title: 'Holders', cell: Holders },
    { title: 'Votes', cell: Votes },
    { title: 'Moves', style: 'number', cell: service => format.count(service.moves) },
    { title: 'Failed moves', style: 'number', cell: service => format.count(service.failed_moves) },
    { title: 'Entities here', style: 'number', cell: service => (service.kind === 'entities' ? format.count(service.entities) : '–') },
    { title: 'Problem', style: 'text', cell: service => service.problem || '–' },
];

export const Services = () => show(useQuery('services'), ({ services }) => html`
    <${Card} title="Services"><${Table} columns=${COLUMNS} rows=${services} empty="The node has no services." /><//>`);
