const DAY_MS = 86_400_000;

/** Formats a Unix time from 1970 on as `Date` does, for the layers that may not use it. */
export function formatUtc(ms: number): string {
  let day = Math.floor(ms / DAY_MS);
  let year = 1970;
  while (day >= 337 + daysInFebruary(year)) day -= 337 + daysInFebruary(year++);
  let month = 1;
  for (const days of [31, daysInFebruary(year), 31, 30, 31, 30, 31, 31, 30, 31, 30]) {
    if (day < days) break;
    day -= days;
    month += 1;
  }
  const pad = (value: number, digits = 2): string =>
    String(Math.floor(value)).padStart(digits, '0');
  const time = [(ms / 3_600_000) % 24, (ms / 60_000) % 60, (ms / 1000) % 60].map((one) => pad(one));
  return `${year}-${pad(month)}-${pad(day + 1)}T${time.join(':')}.${pad(ms % 1000, 3)}Z`;
}

function daysInFebruary(year: number): number {
  return year % 4 === 0 && (year % 100 !== 0 || year % 400 === 0) ? 29 : 28;
}
