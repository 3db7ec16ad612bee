// The values of settings in human units. They are exact, and the daemon reads them back unchanged.

type Scale = readonly (readonly [string, number])[];

const BYTES: Scale = [
  ["TiB", 2 ** 40], ["TB", 1e12], ["GiB", 2 ** 30], ["GB", 1e9], ["MiB", 2 ** 20], ["MB", 1e6], ["KiB", 2 ** 10], ["kB", 1e3], ["B", 1],
];
const SECONDS: Scale = [["d", 86_400], ["h", 3600], ["min", 60], ["s", 1], ["ms", 0.001]];
const SCALES: Record<string, Scale> = { bytes: BYTES, bytes_per_second: BYTES, seconds: SECONDS };

type Unit = string | null | undefined;

/** Removes the rounding error of a quotient. */
const exact = (number: number): number => (Number.isInteger(number) ? number : Number(number.toPrecision(15)));

/** A value in the largest unit that divides it, such as "12 MiB/s". Other values, such as "auto", stay as they are. */
export function withUnit(value: string, unit: Unit): string {
  const number = Number(value);
  const scale = SCALES[unit ?? ""];
  if (!scale || value === "" || Number.isNaN(number)) return value;
  if (number === 0) return "0";
  const divides = (factor: number): boolean => (factor < 1 ? Number.isInteger(exact(number / factor)) : number % factor === 0);
  const step = scale.find(([, factor]) => divides(factor));
  return step ? `${exact(number / step[1])} ${step[0]}${unit === "bytes_per_second" ? "/s" : ""}` : value;
}
