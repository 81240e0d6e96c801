/** Formats what tenants survive, for `status`. */
import {
  questions,
  questionText,
  type SiteSurvival,
  type Survival,
} from '../../api/status/survival-types.ts';
import { countsText, figureTexts, reasonTexts } from '../../client/survival-text.ts';

export const survivalColumn = 'SURVIVES SERVER/SITE/DELETE';

export const survivalCell = (survival: Survival): string =>
  questions.map(question => survival[question].verdict).join(' / ');

export const survivalLines = (survival: SiteSurvival | null): string[] =>
  survival === null
    ? []
    : questions.flatMap(question => {
        const answer = survival[question];
        return [
          `Survives ${questionText[question]}: ${answer.verdict} (${countsText(answer)})`,
          ...[...reasonTexts(answer), ...figureTexts(answer, null)].map(text => `  ${text}`),
        ];
      });
