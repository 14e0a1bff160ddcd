// chat.js - shows one room, and reconnects when its socket closes. User input becomes text, never markup.
const $ = id => document.getElementById(id);
let socket, timer, attempts = 0, visit = 0;
let shown = null; // the numbers of the first and the last message on the page; null until the newest page is loaded
let pending = null; // the text that the server has not confirmed yet

const room = () => /^#[a-z0-9-]{1,32}$/.test(location.hash) ? location.hash.slice(1) : 'lobby';

function showStatus(text, isOnline) {
  $('status').textContent = text;
  $('status').classList.toggle('online', isOnline);
  $('send').querySelector('button').disabled = !isOnline;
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

// Returns the status, and after a success the body.
async function get(path) {
  const response = await fetch(path).catch(() => Response.error());
  return {status: response.status, body: response.ok && await response.json().catch(() => null)};
}

// A page of the history has its newest message first.
function showHistory(messages) {
  for (const message of messages) {
    $('messages').prepend(renderMessage(message));
    shown.first = message.number;
  }
  $('older').hidden = !messages.length || shown.first === 1;
}

async function loadOlder() {
  const range = shown, before = shown.first;
  const {body: messages} = await get(`/rooms/${room()}/messages?before=${before}`);
  if (messages && range === shown && before === shown.first)
    showHistory(messages);
}

// Only a confirmation removes a text from the input box. Anything typed since then is kept.
function settle(isStored) {
  if (pending === null)
    return;
  const input = $('send').elements.text;
  if (isStored && input.value.startsWith(pending))
    input.value = input.value.slice(pending.length);
  $('unsent').hidden = isStored;
  pending = null;
}

function receive(message) {
  if ('stored' in message)
    return settle(message.stored);
  $('messages').append(renderMessage(message));
  shown.last = message.number;
}

function showRooms(names) {
  $('rooms').replaceChildren(...[...new Set([...names, room()])].sort().map(name => {
    const link = Object.assign(document.createElement('a'), {href: '#' + name, textContent: '# ' + name});
    if (name === room())
      link.setAttribute('aria-current', 'page');
    return link;
  }));
}

// The pause grows, and is random so that the users of a node do not all reconnect at the same time.
function reconnect() {
  settle(false);
  showStatus('Reconnecting…', false);
  timer = setTimeout(connect, Math.min(250 * 2 ** attempts++, 4000) * (0.5 + Math.random()));
}

async function connect() {
  const thisVisit = ++visit;
  clearTimeout(timer);
  if (socket) {
    socket.onclose = socket.onmessage = socket.onopen = null;
    socket.close();
  }
  settle(false);
  showStatus('Connecting…', false);
  const {status, body: session} = await get('/rooms');
  if (thisVisit !== visit)
    return;
  if (!session && status !== 401)
    return reconnect();
  $('login').hidden = !!session;
  $('chat').hidden = !session;
  if (!session)
    return $('login').elements.name.focus();
  $('name').textContent = session.name;
  $('room').textContent = '# ' + room();
  showRooms(session.rooms.map(one => one.name));
  if (!shown) {
    const {body: messages} = await get(`/rooms/${room()}/messages`);
    if (thisVisit !== visit)
      return;
    if (!messages)
      return reconnect();
    shown = {first: 1, last: messages.length ? messages[0].number : 0};
    showHistory(messages);
  }
  socket = new WebSocket(`${location.origin.replace('http', 'ws')}/rooms/${room()}?after=${shown.last}`);
  socket.onmessage = event => receive(JSON.parse(event.data));
  socket.onclose = reconnect;
  socket.onopen = () => {
    attempts = 0;
    showStatus('Connected to ' + session.node, true);
  };
}

function enter() {
  shown = null;
  $('older').hidden = true;
  $('messages').replaceChildren();
  connect();
}

function onSubmit(form, action) {
  form.onsubmit = event => {
    event.preventDefault();
    action(form);
  };
}

onSubmit($('login'), async form => {
  const response = await fetch('/login', {method: 'POST', body: new URLSearchParams(new FormData(form))});
  $('error').textContent = await response.text();
  enter();
});
onSubmit($('join'), form => {
  location.hash = form.elements.room.value;
  form.reset();
});
onSubmit($('send'), form => {
  if (pending !== null || !socket || socket.readyState !== WebSocket.OPEN)
    return;
  pending = form.elements.text.value;
  socket.send(pending);
});
$('older').onclick = loadOlder;
$('logout').onclick = () => fetch('/logout', {method: 'POST'}).then(enter);
onhashchange = enter;
enter();
