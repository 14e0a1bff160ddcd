// chat.js - shows one room, and reconnects when its socket closes or stalls. User input becomes text, never markup.
const PING_MS = 5000; // a socket that has received nothing for so long asks whether the server is there
const SILENCE_MS = 5000; // the page then says that an answer is missing, but still accepts it
const GIVE_UP_MS = 30000;
const CLOSE_LOGGED_OUT = 1008;

const $ = id => document.getElementById(id);
const otherTabs = new BroadcastChannel('session'); // they share the cookie, so they hear of each login and logout
let timer, attempts = 0, visit = 0;
let user = null;
let link = null; // the connection to the room on the page: see openLink()
let shown = null; // the numbers of the first and the last message on the page; null until the newest page is loaded
let roomNames = new Set();
let outbox = []; // {room, text, link} for each text that is not confirmed. `link` is null if no confirmation can come

const room = () => /^#[a-z0-9-]{1,32}$/.test(location.hash) ? location.hash.slice(1) : 'lobby';
const isOpen = () => link !== null && link.socket.readyState === WebSocket.OPEN;

// ---- The page

function showStatus(text, isOnline = false) {
  $('status').textContent = $('loading').textContent = text;
  $('status').classList.toggle('online', isOnline);
  $('send').querySelector('button').disabled = !isOpen();
  showOutbox();
}

function showError(text) {
  $('error').textContent = text;
}

function renderMessage({author, text, sent}) {
  const item = $('message').content.cloneNode(true), avatar = item.querySelector('.avatar');
  avatar.textContent = [...author][0].toUpperCase();
  avatar.style.setProperty('--hue', [...author].reduce((hue, letter) => (hue * 47 + letter.codePointAt(0)) % 360, 0));
  item.querySelector('b').textContent = author;
  item.querySelector('time').textContent = new Date(sent).toLocaleString([], {dateStyle: 'medium', timeStyle: 'short'});
  item.querySelector('p').textContent = text;
  return item;
}

// A page of the history has its newest message first.
function showHistory(messages) {
  for (const message of messages) {
    $('messages').prepend(renderMessage(message));
    shown.first = message.number;
  }
  $('messages').classList.add('loaded');
  $('older').hidden = !messages.length || shown.first === 1;
}

function showRooms(newNames) {
  newNames.forEach(name => roomNames.add(name));
  $('rooms').replaceChildren(...[...new Set([...roomNames, room()])].sort().map(name => {
    const anchor = Object.assign(document.createElement('a'), {href: '#' + name, textContent: '# ' + name});
    if (name === room())
      anchor.setAttribute('aria-current', 'page');
    return anchor;
  }));
}

// A failure is shown in every room, but only the text's own room can send it again.
function renderUnsent(entry) {
  const item = $('unsent').content.cloneNode(true), isHere = entry.room === room();
  const [again, discard] = item.querySelectorAll('button');
  const advice = isHere ? '. Send it again unless it appears above.' : ` in # ${entry.room}.`;
  item.querySelector('p').textContent = entry.text;
  item.querySelector('span').textContent = entry.link ? 'Sending…' : 'Not confirmed' + advice;
  item.firstElementChild.classList.toggle('failed', !entry.link);
  again.hidden = !!entry.link || !isHere;
  again.disabled = !isOpen();
  discard.hidden = !!entry.link;
  again.onclick = () => send(entry.text) && removeUnsent(entry);
  discard.onclick = () => removeUnsent(entry);
  return item;
}

function showOutbox() {
  $('outbox').replaceChildren(...outbox.filter(entry => !entry.link || entry.room === room()).map(renderUnsent));
}

function removeUnsent(entry) {
  outbox = outbox.filter(other => other !== entry);
  showOutbox();
}

function clearMessages() {
  shown = null;
  $('older').hidden = true;
  $('messages').classList.remove('loaded');
  $('messages').replaceChildren();
}

// Removes all that the next user of this browser must not see or send.
function forgetUser() {
  for (const one of new Set([link, ...outbox.map(entry => entry.link)]))
    if (one)
      closeLink(one);
  user = link = null;
  outbox = [];
  roomNames = new Set();
  clearMessages();
  for (const id of ['name', 'rooms', 'outbox'])
    $(id).replaceChildren();
  $('send').reset();
  $('join').reset();
  showView('loading');
}

function showView(name) {
  for (const id of ['loading', 'login', 'chat'])
    $(id).hidden = id !== name;
}

// ---- Requests

// Returns the status, which is 0 without an answer, and the body. Calls `onSilence` if the answer is late.
async function request(path, onSilence, options = {}) {
  const silence = setTimeout(onSilence, SILENCE_MS);
  try {
    const response = await fetch(path, {cache: 'no-store', signal: AbortSignal.timeout(GIVE_UP_MS), ...options});
    return {ok: response.ok, status: response.status, text: await response.text()};
  } catch (error) {
    return {ok: false, status: 0, text: 'the server does not answer'};
  } finally {
    clearTimeout(silence);
  }
}

// Sends a request for a button, which is disabled meanwhile. A delay or a failure is shown after the words `failure`.
async function act(button, failure, path, options) {
  showError('');
  button.disabled = true;
  const response = await request(path, () => showError(`${failure} yet: no answer from the server.`), options);
  button.disabled = false;
  showError(response.ok ? '' : `${failure}: ${response.text}`);
  return response;
}

async function loadOlder() {
  const range = shown;
  const {ok, text} = await act($('older'), 'Older messages are not loaded', `/rooms/${room()}/messages?before=${range.first}`);
  if (ok && range === shown)
    showHistory(JSON.parse(text));
}

async function logIn(form) {
  const body = new URLSearchParams({name: form.elements.name.value.trim()});
  const {ok} = await act(form.querySelector('button'), 'You are not logged in', '/login', {method: 'POST', body});
  if (!ok)
    return;
  form.reset();
  otherTabs.postMessage('login');
  changeUser();
}

async function logOut() {
  const {ok} = await act($('logout'), 'You are not logged out', '/logout', {method: 'POST'});
  if (!ok)
    return;
  otherTabs.postMessage('logout');
  changeUser();
}

// ---- The socket

function closeLink(one) {
  one.timers.forEach(clearTimeout);
  one.socket.onclose = one.socket.onmessage = one.socket.onopen = null;
  one.socket.close();
  for (const entry of outbox.filter(entry => entry.link === one))
    entry.link = null;
}

function onLinkLost(one) {
  closeLink(one);
  if (one === link)
    reconnect();
  showOutbox();
}

// A browser reports nothing if a connection stalls, so the page measures the time until the next answer.
function awaitAnswer(one) {
  if (one.isWaiting)
    return;
  one.isWaiting = true;
  one.timers.forEach(clearTimeout);
  one.timers = [setTimeout(() => one === link && showStatus('No answer from the server…'), SILENCE_MS),
                setTimeout(onLinkLost, GIVE_UP_MS, one)];
}

// The empty text is a ping.
function transmit(one, text) {
  one.socket.send(text);
  awaitAnswer(one);
}

// A link that the user has left stays open until all its texts are confirmed.
function onAnswer(one) {
  const hasUnconfirmed = outbox.some(entry => entry.link === one);
  if (one !== link && !hasUnconfirmed)
    return closeLink(one);
  one.isWaiting = false;
  one.timers.forEach(clearTimeout);
  one.timers = [setTimeout(transmit, PING_MS, one, '')];
  if (hasUnconfirmed)
    awaitAnswer(one);
  if (one === link && !$('status').classList.contains('online'))
    showStatus('Connected to ' + one.node, true);
}

// The server confirms the texts of a socket in order.
function settle(one, isStored) {
  const entry = outbox.find(entry => entry.link === one);
  entry.link = null;
  if (isStored)
    removeUnsent(entry);
  else
    showOutbox();
}

// The server announces new rooms from the first ping on. This finds those that were created just before.
async function loadRooms(one) {
  one.hasRooms = true;
  const {ok, text} = await request('/rooms', () => {});
  if (ok && one === link)
    showRooms(JSON.parse(text).rooms.map(({name}) => name));
  one.hasRooms = ok;
}

function receive(one, message) {
  if ('stored' in message)
    return settle(one, message.stored);
  if (one !== link)
    return;
  if ('new_room' in message) {
    showRooms([message.new_room]);
  } else if ('pong' in message) {
    if (!one.hasRooms)
      loadRooms(one);
  } else {
    $('messages').append(renderMessage(message));
    shown.last = message.number;
  }
}

function openLink(node) {
  const socket = new WebSocket(`${location.origin.replace('http', 'ws')}/rooms/${room()}?after=${shown.last}`);
  const one = {socket, node, room: room(), timers: [], isWaiting: false, hasRooms: false};
  socket.onopen = () => {
    attempts = 0;
    onAnswer(one);
    transmit(one, '');
  };
  socket.onmessage = event => {
    receive(one, JSON.parse(event.data));
    onAnswer(one);
  };
  socket.onclose = event => event.code === CLOSE_LOGGED_OUT ? changeUser() : onLinkLost(one);
  awaitAnswer(one);
  return one;
}

function leaveLink() {
  if (link && !outbox.some(entry => entry.link === link))
    closeLink(link);
  link = null;
}

// Returns whether the text is on its way.
function send(text) {
  if (!isOpen())
    return false;
  outbox.push({room: link.room, text, link});
  transmit(link, text);
  showOutbox();
  $('scroller').scrollTop = 0; // the bottom: see chat.css
  return true;
}

// The pause grows, and is random so that the users of a node do not all reconnect at the same time.
function reconnect() {
  leaveLink();
  showStatus('Reconnecting…');
  timer = setTimeout(connect, Math.min(250 * 2 ** attempts++, 4000) * (0.5 + Math.random()));
}

async function connect() {
  const thisVisit = ++visit;
  const get = path => request(path, () => thisVisit === visit && showStatus('No answer from the server…'));
  clearTimeout(timer);
  leaveLink();
  showStatus('Connecting…');
  const response = await get('/rooms');
  if (thisVisit !== visit)
    return;
  if (response.status === 401) {
    forgetUser();
    showView('login');
    return $('login').elements.name.focus();
  }
  if (!response.ok)
    return reconnect();
  const session = JSON.parse(response.text);
  if (session.name !== user)
    forgetUser();
  $('name').textContent = user = session.name;
  showView('chat');
  showRooms(session.rooms.map(({name}) => name));
  if (!shown) {
    const {ok, text} = await get(`/rooms/${room()}/messages`);
    if (thisVisit !== visit)
      return;
    if (!ok)
      return reconnect();
    const messages = JSON.parse(text);
    shown = {first: 1, last: messages.length ? messages[0].number : 0};
    showHistory(messages);
  }
  link = openLink(session.node);
}

function enterRoom() {
  $('room').textContent = '# ' + room();
  showRooms([]);
  clearMessages();
  connect();
}

function changeUser() {
  showError('');
  forgetUser();
  connect();
}

function onSubmit(form, action) {
  form.onsubmit = event => {
    event.preventDefault();
    action(form);
  };
}

onSubmit($('login'), form => form.querySelector('button').disabled || logIn(form));
onSubmit($('join'), form => {
  location.hash = form.elements.room.value;
  form.reset();
});
onSubmit($('send'), form => send(form.elements.text.value) && form.reset());
$('older').onclick = loadOlder;
$('logout').onclick = logOut;
otherTabs.onmessage = changeUser;
onhashchange = enterRoom;
enterRoom();
