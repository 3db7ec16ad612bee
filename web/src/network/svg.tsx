// Draws the network as SVG. Each node and link is an element, which tests and tools can find.

import { render, type VNode } from "preact";
import { rtt, stateName } from "../words";
import { type Drawing, isHot, radiusOf, Room, type Scene, type SceneLink, type SceneNode } from "./scene";
import { boundsOf } from "./view";

/** The places of a label along its link, best first. The links of a square cross in the middle. */
const SPOTS = [0.42, 0.58, 0.34, 0.66, 0.27, 0.73];
/** Area that each round-trip time needs. With less space, only important ones are shown. */
const AREA_OF_TEXT = 7000;
/** Most nodes that the tab key visits individually. */
const TABBED_MAX = 40;

/** A node in pixels from the centre, so that panning changes no link: its disc, and its text. */
interface Figure {
  node: SceneNode;
  x: number;
  y: number;
  radius: number;
  word: string;
  width: number;
  height: number;
}

const rounded = (pixels: number): number => Math.round(pixels * 10) / 10;
const classesOf = (all: Record<string, boolean | undefined>): string => Object.keys(all).filter((name) => all[name]).join(" ");

function figureOf(scene: Scene, node: SceneNode): Figure {
  const { k } = scene.view;
  const word = node.row.state !== "alive" ? stateName(node.row.state) : node.self ? "this device" : "";
  const width = Math.max(36, node.name.length * 8, word.length * 7);
  return { node, x: node.at.x * k, y: node.at.y * k, radius: radiusOf(scene, node.self), word, width, height: word ? 34 : 18 };
}

/** Distance from a node's centre to the border of the node and its text in a direction. */
function edgeOf({ node, radius: disc, width, height }: Figure, ux: number, uy: number): number {
  const radius = node.self ? disc + 6 : disc;
  const round = radius + 5;
  const top = radius + 3;
  if (uy <= 0 || Math.abs((top / uy) * ux) > width / 2) return round;
  const side = ux === 0 ? Infinity : width / 2 / Math.abs(ux);
  return Math.max(round, Math.min((top + height) / uy, side) + 4);
}

function nodeOf(scene: Scene, { node: { row: { id, state }, name, self }, x, y, radius, word }: Figure): VNode {
  const isFound = scene.found?.has(id);
  const marks = { selected: scene.selected === id, cursor: scene.cursor === id, "on-path": scene.path.has(id), found: isFound, dim: isFound === false };
  return (
    <g key={id} class={classesOf({ node: true, ...marks })} transform={`translate(${rounded(x + scene.view.x)} ${rounded(y + scene.view.y)})`} role="button"
      data-node={id} data-state={state} data-self={self || undefined} tabindex={scene.nodes.length <= TABBED_MAX || marks.cursor ? 0 : -1}
      aria-roledescription="node" aria-label={`${name}, ${self ? "this device, " : ""}${stateName(state)}`} aria-pressed={marks.selected}>
      <circle class="halo" r={rounded(radius + 6)} />
      <circle class="disc" r={rounded(radius)} />
      <text class="initial" dy="0.36em">{/^[\p{L}\p{N}]/u.exec(name)?.[0].toUpperCase() ?? "·"}</text>
      <text class="label" y={rounded(radius + 17)}>{name}</text>
      <text class="word" y={rounded(radius + 32)}>{word}</text>
    </g>
  );
}

/** The line of a link, and its label if that finds room. */
function linkOf(scene: Scene, link: SceneLink, from: Figure, to: Figure, room: Room | null): { line: VNode; label: VNode | null } {
  const length = Math.hypot(to.x - from.x, to.y - from.y) || 1;
  const [ux, uy] = [(to.x - from.x) / length, (to.y - from.y) / length];
  const xAt = (distance: number): number => rounded(from.x + ux * distance);
  const yAt = (distance: number): number => rounded(from.y + uy * distance);
  const start = Math.min(edgeOf(from, ux, uy), length / 2);
  const end = Math.max(length - edgeOf(to, -ux, -uy), length / 2);
  const hot = isHot(scene, link);
  const isOnPath = scene.path.has(link.key);
  const marks = `step-${link.step}${hot ? " hot" : scene.selected !== "" || scene.path.size > 0 ? " dim" : ""}${isOnPath ? " on-path" : ""}`;
  const words = rtt(link.row.rtt_us);
  const width = words.length * (isOnPath ? 7.6 : 6.4) + 6;
  const isWorthIt = room && length > (hot ? 70 : 95) && link.row.rtt_us > 0 && room.size < 400;
  const spot = isWorthIt && SPOTS.map((share) => share * length).find((at) => room.take(from.x + ux * at, from.y + uy * at, width, 15));
  return {
    line: (
      <g key={link.key} class={`link ${marks}`} data-link={link.key} data-state={link.row.state} data-over={link.over || undefined}
        transform={`translate(${xAt(end)} ${yAt(end)}) rotate(${((Math.atan2(uy, ux) * 180) / Math.PI).toFixed(2)})`}>
        <title>{`${from.node.name} to ${to.node.name}${link.over && ` ${link.over}`}: ${words}`}</title>
        <line x1={rounded(start - end)} x2="-5" />
        <path class="arrow" d="M0 0 L-9 -4.5 L-7 0 L-9 4.5 Z" />
      </g>
    ),
    label: spot ? <text key={link.key} class={`rtt ${marks}`} data-rtt={link.key} x={xAt(spot)} y={yAt(spot)} dy={4}>{words}</text> : null,
  };
}

function isCrowded(scene: Scene): boolean {
  const { left, right, top, bottom } = boundsOf(scene);
  // Two nodes form a line without area, but have enough space.
  const area = Math.max(right - left, 100) * Math.max(bottom - top, 100) * scene.view.k ** 2;
  return radiusOf(scene) < 9 || scene.links.length * AREA_OF_TEXT > area;
}

function Network({ scene }: { scene: Scene }): VNode {
  const figures = new Map(scene.nodes.map((node) => [node.row.id, figureOf(scene, node)]));
  const room = new Room();
  for (const { x, y, radius, width, height } of figures.values()) {
    room.block(x, y, radius * 2 + 10, radius * 2 + 10);
    room.block(x, y + radius + 4 + height / 2, width, height);
  }
  const crowded = isCrowded(scene);
  const hasAllLabels = !crowded && scene.selected === "" && scene.path.size === 0;
  const links = scene.links.flatMap((link) => {
    const [from, to] = [figures.get(link.row.from), figures.get(link.row.to)];
    return from && to ? [linkOf(scene, link, from, to, hasAllLabels || isHot(scene, link) ? room : null)] : [];
  });
  const centre = `translate(${rounded(scene.view.x)} ${rounded(scene.view.y)})`;
  return (
    <svg class="picture-svg" role="group" aria-label="Network graph" viewBox={`0 0 ${scene.width} ${scene.height}`} data-crowded={crowded || undefined}>
      <g class="links" transform={centre}>{links.map(({ line }) => line)}</g>
      <g class="rtts" transform={centre} aria-hidden="true">{links.flatMap(({ label }) => label ?? [])}</g>
      <g class="nodes">{[...figures.values()].map((figure) => nodeOf(scene, figure))}</g>
    </svg>
  );
}

export function svgDrawing(): Drawing {
  const element = document.createElement("div");
  return { element, draw: (scene) => render(<Network scene={scene} />, element), clear: () => render(null, element) };
}
