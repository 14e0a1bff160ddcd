// chat.js - shows one room, and connects again when its socket closes. What users write becomes text, never markup.
const $ = id => document.getElementById(id);
let socket, timer, last = 0, attempts = 0, visit = 0;

const room = () => /^#[a-z0-9-]{1,32}$/.test(location.hash) ? location.hash.slice(1) : 'lobby';

function showStatus(text, isOnline) {
  $('status').textContent = text;
  $('status').classList.toggle('online', isOnline);
  $('send').querySelector('button').disabled = !isOnline;
}

function showMessage({number, author, text, sent}) {
  const item = $('message').content.cloneNode(true), avatar = item.querySelector('.avatar');
  avatar.textContent = [...author][0].toUpperCase();
  avatar.style.setProperty('--hue', [...author].reduce((hue, letter) => (hue * 47 + letter.codePointAt(0)) % 360, 0));
  item.querySelector('b').textContent = author;
  item.querySelector('time').textContent = new Date(sent).toLocaleString([], {dateStyle: 'medium', timeStyle: 'short'});
  item.querySelector('p').textContent = text;
  $('messages').append(item);
  last = number;
}

function showRooms(names) {
  $('rooms').replaceChildren(...[...new Set([...names, room()])].sort().map(name => {
    const link = Object.assign(document.createElement('a'), {href: '#' + name, textContent: '# ' + name});
    if (name === room())
      link.setAttribute('aria-current', 'page');
    return link;
  }));
}

// The pause grows, and is random so that the users of a node do not all return at once.
function reconnect() {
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
  showStatus('Connecting…', false);
  const response = await fetch('/rooms').catch(() => Response.error());
  const session = response.ok && await response.json().catch(() => null);
  if (thisVisit !== visit)
    return;
  if (!session && response.status !== 401)
    return reconnect();
  $('login').hidden = !!session;
  $('chat').hidden = !session;
  if (!session)
    return $('login').elements.name.focus();
  $('name').textContent = session.name;
  $('room').textContent = '# ' + room();
  showRooms(session.rooms.map(one => one.name));
  socket = new WebSocket(`${location.origin.replace('http', 'ws')}/rooms/${room()}?after=${last}`);
  socket.onmessage = event => showMessage(JSON.parse(event.data));
  socket.onclose = reconnect;
  socket.onopen = () => {
    attempts = 0;
    showStatus('Connected to ' + session.node, true);
  };
}

function enter() {
  last = 0;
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
  const answer = await fetch('/login', {method: 'POST', body: new URLSearchParams(new FormData(form))});
  $('error').textContent = await answer.text();
  enter();
});
onSubmit($('join'), form => {
  location.hash = form.elements.room.value;
  form.reset();
});
onSubmit($('send'), form => {
  socket.send(form.elements.text.value);
  form.reset();
});
$('logout').onclick = () => fetch('/logout', {method: 'POST'}).then(enter);
onhashchange = enter;
enter();
