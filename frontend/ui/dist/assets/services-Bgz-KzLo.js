import{B as r,C as t,j as g}from"./index-DlC1pw2F.js";const m=(e,a,s)=>r("api/clew/services",{...t(e),...a&&g(a)},s);export{m as g};
