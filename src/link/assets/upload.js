// Uploads the chosen files one at a time, and shows the progress of each.
"use strict";

const base = "/" + location.pathname.split("/")[1];
const picker = document.getElementById("files");
const counts = { pending: 0, saved: 0, failed: 0 };
let queue = Promise.resolve();

function element(tag, parent, text = "") {
  const child = parent.appendChild(document.createElement(tag));
  child.textContent = text;
  return child;
}

function showSummary() {
  const parts = [`${counts.saved} saved`];
  if (counts.failed > 0) parts.push(`${counts.failed} failed`);
  if (counts.pending > 0) parts.push(`${counts.pending} to go. Keep this page open`);
  document.getElementById("summary").textContent = parts.join(", ") + ".";
}

/** Resolves to the response text. Unlike fetch, XMLHttpRequest reports upload progress. */
function request(method, route, query, body, onProgress) {
  return new Promise((resolve, reject) => {
    const xhr = new XMLHttpRequest();
    xhr.open(method, `${base}/${route}?${new URLSearchParams(query)}`);
    if (onProgress) xhr.upload.onprogress = onProgress;
    xhr.onload = () => {
      const text = xhr.responseText.trim();
      if (xhr.status >= 200 && xhr.status < 300) resolve(text);
      else reject(new Error(text || `HTTP status ${xhr.status}`));
    };
    xhr.onerror = xhr.onabort = () => reject(new Error("the connection was lost or the link has expired"));
    xhr.send(body);
  });
}

async function upload(file, row) {
  try {
    await request("GET", "check", { name: file.name, bytes: file.size });
    row.bar.hidden = false;
    const query = { name: file.name, modified: Math.round(file.lastModified) };
    const name = await request("PUT", "upload", query, file, ({ loaded, total }) => {
      row.bar.value = total > 0 ? loaded / total : 1;
      row.status.textContent = loaded < total ? `${Math.floor((100 * loaded) / total)}%` : "Saving…";
    });
    row.status.textContent = name === file.name ? "Saved" : `Saved as ${name}`;
    row.item.className = "saved";
    counts.saved += 1;
  } catch (error) {
    row.status.textContent = `Not saved: ${error.message}`;
    row.item.className = "failed";
    row.retry.hidden = false;
    counts.failed += 1;
  }
  row.bar.hidden = true;
  counts.pending -= 1;
  showSummary();
}

function enqueue(file, row) {
  row.item.className = "";
  row.status.textContent = "Waiting";
  row.bar.value = 0;
  row.bar.hidden = true;
  row.retry.hidden = true;
  counts.pending += 1;
  showSummary();
  queue = queue.then(() => upload(file, row));
}

function add(file) {
  const item = element("li", document.getElementById("uploads"));
  const text = element("div", item);
  element("bdi", text, file.name);
  const row = { item, bar: element("progress", text), status: element("small", text), retry: element("button", item, "Retry") };
  row.retry.className = "button";
  row.retry.onclick = () => {
    counts.failed -= 1;
    enqueue(file, row);
  };
  enqueue(file, row);
}

picker.onchange = () => {
  Array.from(picker.files).forEach(add);
  // Otherwise choosing the same file again would fire no event.
  picker.value = "";
};

window.onbeforeunload = (event) => {
  if (counts.pending > 0) event.preventDefault();
};
