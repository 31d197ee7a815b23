/** The visible rows of a list. */
export interface Window {
  readonly top: number;
  readonly visible: number;
  readonly total: number;
}

/** Scrolls as little as possible to show row `selected` and stay within the list. */
export function scrollTo(old: Window, selected: number | undefined): Window {
  const { visible, total } = old;
  let top = old.top;
  if (selected !== undefined) {
    if (selected < top) top = selected;
    if (selected >= top + visible) top = selected - visible + 1;
  }
  return { top: Math.max(0, Math.min(top, total - visible)), visible, total };
}

/** `12-24/640`, or nothing when everything is shown. */
export function position({ top, visible, total }: Window): string {
  return total <= visible ? '' : `${top + 1}-${Math.min(total, top + visible)}/${total}`;
}

/** Returns one scrollbar character per visible row, or spaces if the whole list fits. */
export function scrollbar(
  { top, visible, total }: Window,
  marks: { readonly thumb: string; readonly track: string },
): readonly string[] {
  if (total <= visible) return Array.from({ length: visible }, () => ' ');
  const size = Math.max(1, Math.floor((visible * visible) / total));
  // Scale the offset so that the thumb reaches each end when the list does.
  const start = Math.round((top / (total - visible)) * (visible - size));
  return Array.from({ length: visible }, (_, i) =>
    i >= start && i < start + size ? marks.thumb : marks.track,
  );
}
